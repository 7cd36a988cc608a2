import { joinBytes } from "../../../client/encoding/content.ts";
import { ADMIN_PATHS, CONTENT_RANGE } from "../../../protocol/mod.ts";
import { ColdError, type ColdStore, type ObjectStat } from "../../../storage/cold/mod.ts";
import { CliError } from "../../errors.ts";
import { type Remote, unless } from "../remote.ts";

/** Reads backup files through a cluster's nodes, so the operator needs no store credentials. */
export class ClusterStore implements ColdStore {
  readonly name = "the cluster's store";
  readonly isShared = true;
  readonly #admin: Remote;

  /** @param admin the admin addresses of the nodes */
  constructor(admin: Remote) {
    this.#admin = admin;
  }

  async get(key: string, start: number, length: number): Promise<Uint8Array> {
    const parts: Uint8Array[] = [];
    for (let at = start; at < start + length;) {
      const part = await this.#part(key, at, start + length - at);
      if (part === undefined) {
        throw new ColdError("not_found", this.name, key, "the file is missing");
      }
      parts.push(part.bytes);
      at += part.bytes.length;
    }
    return joinBytes(parts);
  }

  async stat(key: string): Promise<ObjectStat | undefined> {
    return await this.#part(key, 0, 1);
  }

  async #part(key: string, from: number, length: number) {
    const found = await this.#admin.send(ADMIN_PATHS.filePart(key, from, length)).catch(
      unless(404, 416),
    );
    if (found === undefined) return undefined;
    const [, size] = /\/(\d+)$/.exec(found.headers.get(CONTENT_RANGE) ?? "") ?? [];
    if (size === undefined) throw new CliError(`${this.#admin.url} has sent no ${CONTENT_RANGE}`);
    return { size: Number(size), bytes: found.bytes };
  }

  put(): never {
    return unsupported();
  }

  delete(): never {
    return unsupported();
  }

  list(): never {
    return unsupported();
  }

  folders(): never {
    return unsupported();
  }

  close(): void {}
}

function unsupported(): never {
  throw new Error("invariant: a restore only reads files whose keys it knows");
}
