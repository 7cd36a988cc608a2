/** Number of digits in the file name of a segment, so that an alphabetical list is in order. */
const SEQUENCE_DIGITS = 10;

/** Returns the file name of a segment. */
export function segmentName(journal: number, sequence: number): string {
  return `journal-${journal}-${String(sequence).padStart(SEQUENCE_DIGITS, "0")}.segment`;
}

/** What the file name of a segment says. */
export interface SegmentId {
  readonly journal: number;
  readonly sequence: number;
}

/** Returns the segments among the names of files. */
export function segmentsAmong(names: readonly string[]): SegmentId[] {
  return names.flatMap((name) => segmentOf(name) ?? []);
}

function segmentOf(name: string): SegmentId | undefined {
  const found = /^journal-(\d+)-(\d{10,})\.segment$/.exec(name);
  return found ? { journal: Number(found[1]), sequence: Number(found[2]) } : undefined;
}

/** Returns the sequence number of a segment from its file name, or undefined for other files. */
export function sequenceOf(journal: number, name: string): number | undefined {
  const found = segmentOf(name);
  return found?.journal === journal ? found.sequence : undefined;
}

/** Returns the file name of a segment that isn't in use yet. */
export function spareName(journal: number, count: number): string {
  return `journal-${journal}.spare-${count}`;
}

/** Whether a file is a segment that was never used. */
export function isSpare(journal: number, name: string): boolean {
  return name.startsWith(`journal-${journal}.spare-`);
}
