/**
 * Creates segment files in advance, filled with zeros and synced. Writing to them later changes no
 * metadata, so a sync takes half as long as that of a growing file.
 *
 * @module
 */

import {
  type BackgroundTask,
  type Clock,
  type Disk,
  DiskError,
  type DiskFile,
  pause,
} from "../../io/mod.ts";
import { ZERO_STEP_BYTES } from "./format.ts";
import { spareName } from "./names.ts";
import type { Segment } from "./segment.ts";
import { taskOfJournal } from "./task.ts";

const ZEROS = new Uint8Array(ZERO_STEP_BYTES);

/**
 * After each step of zeroing, pause this many times as long as the step took, up to `PAUSE_MS_MAX`,
 * to leave the disk to appends. There is no pause if zeroing is behind schedule.
 */
const PAUSES = 3;
const PAUSE_MS_MAX = 50;
/** The spare file for the next segment should be ready when the current segment is this full. */
const READY_AT = 0.5;

/** How long to wait before trying again if the disk is full. */
const FULL_MS = 1_000;

interface Spare {
  readonly file: DiskFile;
  readonly path: string;
}

/** Options of a {@linkcode SegmentMaker}. */
export interface SegmentMakerOptions {
  readonly disk: Disk;
  /** Used to pause between steps and before retries. Without a clock, there are no pauses. */
  readonly clock: Clock | undefined;
  readonly directory: string;
  readonly journal: number;
  /** Size of the spare files. */
  readonly segmentBytes: number;
  /** Whether it is a failure if a segment can't get its file, because nobody will free space. */
  readonly failsIfFull?: boolean | undefined;
  /** Returns how full the current segment is, from 0 to 1. */
  filled(): number;
  /** Called when a segment that had to wait has received its file. */
  onReady(segment: Segment): void;
  onFailure(error: unknown): void;
}

/**
 * Keeps one spare file ready, and creates files of other sizes on request.
 *
 * A full disk isn't an error. There is no spare file then, so that the remaining space can be used
 * for deletes, and segments wait for their files until there is space.
 */
export class SegmentMaker {
  readonly options: SegmentMakerOptions;
  /** Whether the disk has no space for a spare file. New segments should be small then. */
  isShort = false;
  #spare: Spare | undefined = undefined;
  #count = 0;
  #wanted: Segment[] = [];
  /** Aborted to cut a pause short, when a segment is waiting for its file. */
  #hurry = new AbortController();
  readonly #task: BackgroundTask;

  constructor(options: SegmentMakerOptions) {
    this.options = options;
    this.#task = taskOfJournal(() => this.#round(), options);
  }

  /**
   * Gives `segment` its file, immediately if the spare file has the right size. Otherwise,
   * `onReady` is called later.
   */
  assignFile(segment: Segment): void {
    if (this.#spare !== undefined && segment.size === this.options.segmentBytes) {
      give(segment, this.#spare);
      this.#spare = undefined;
    } else {
      this.#wanted.push(segment);
      this.#hurry.abort();
    }
    this.#task.hurry();
  }

  /** Starts to create a spare file if there is none. */
  prepare(): void {
    this.#task.hurry();
  }

  /** Call this with the free space on the disk. The spare file is deleted if there is little. */
  fit(freeBytes: number): void {
    if (this.#spare !== undefined && freeBytes < this.options.segmentBytes) this.#task.hurry();
  }

  /** Stops and deletes the spare file. */
  async close(): Promise<void> {
    this.#hurry.abort();
    await this.#task.stop();
    await this.#removeSpare();
  }

  async #round(): Promise<void> {
    for (let segment = this.#wanted.shift(); segment; segment = this.#wanted.shift()) {
      const usesSpare = this.#spare !== undefined && segment.size === this.options.segmentBytes;
      const made = usesSpare ? this.#spare : await this.#make(segment.size);
      if (usesSpare) this.#spare = undefined;
      if (made === undefined) {
        if (this.options.failsIfFull && !this.#task.signal.aborted) {
          throw new DiskError("full", segment.path, "the disk is full");
        }
        this.#wanted.unshift(segment);
        return await this.#waitForRoom();
      }
      give(segment, made);
      this.options.onReady(segment);
    }
    this.#hurry = new AbortController();
    const { segmentBytes } = this.options;
    const freeBytes = await this.#freeBytes();
    // Leave space for RaftSnapshots, because no segment can be deleted without them.
    if (freeBytes < segmentBytes) await this.#removeSpare();
    else if (this.#spare === undefined && freeBytes >= 2 * segmentBytes) {
      this.#spare = await this.#make(segmentBytes);
    }
    this.isShort = this.#spare === undefined;
    if (this.#wanted.length > 0) this.#task.hurry();
    else if (this.isShort) await this.#waitForRoom();
  }

  #freeBytes(): Promise<number> {
    const { disk, directory } = this.options;
    return disk.freeBytes(directory).catch(() => Infinity);
  }

  async #removeSpare(): Promise<void> {
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare === undefined) return;
    spare.file.close();
    await this.options.disk.remove(spare.path);
  }

  /** Tries again after a while, or as soon as a segment needs a file. */
  async #waitForRoom(): Promise<void> {
    const { clock } = this.options;
    if (clock === undefined || this.#task.signal.aborted) return;
    this.#hurry = new AbortController();
    await pause(clock, FULL_MS, this.#hurry.signal);
    this.#task.hurry();
  }

  /** Creates a file full of zeros. Returns undefined if the disk is full or after a stop. */
  async #make(size: number): Promise<Spare | undefined> {
    const { disk, directory, journal } = this.options;
    const path = `${directory}/${spareName(journal, ++this.#count)}`;
    const file = await disk.open(path, { create: true });
    try {
      if (await this.#fill(file, size)) return { file, path };
    } catch (error) {
      if (!(error instanceof DiskError) || error.code !== "full") {
        file.close();
        throw error;
      }
    }
    file.close();
    await disk.remove(path);
  }

  /** Writes zeros. Returns false if it was stopped. */
  async #fill(file: DiskFile, size: number): Promise<boolean> {
    const { clock } = this.options;
    for (let at = 0; at < size; at += ZERO_STEP_BYTES) {
      if (this.#task.signal.aborted) return false;
      const beganMs = clock?.monotonicMs() ?? 0;
      await file.write(ZEROS.subarray(0, Math.min(ZERO_STEP_BYTES, size - at)), at);
      // Without this sync, the zeros would go to the disk all at once and delay the syncs of
      // appends.
      await file.sync();
      if (clock === undefined || at / size < this.options.filled() / READY_AT) continue;
      const pauseMs = Math.min(PAUSES * (clock.monotonicMs() - beganMs), PAUSE_MS_MAX);
      await pause(clock, pauseMs, this.#hurry.signal);
    }
    return true;
  }
}

function give(segment: Segment, { file, path }: Spare): void {
  segment.file = file;
  segment.temporaryPath = path;
}
