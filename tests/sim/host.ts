import type { Handler } from "../../http/handler.ts";

/** The ports of every simulated node. */
export const CLIENT_PORT = 4437;
export const ADMIN_PORT = 4438;

/** A machine as HTTP clients see it. */
export interface SimHost {
  readonly hostname: string;
  /** Undefined if no process listens on this port now. */
  serverAt(port: number): SimServer | undefined;
}

/** A port on which a process listens. */
export interface SimServer {
  readonly handle: Handler;
  /** Resolves when the process has ended, or has closed this port and its connections. */
  readonly closed: Promise<void>;
  /** Resolves when the machine isn't paused. */
  awake(): Promise<void>;
}
