/** Severity of a log line. */
export type LogLevel = "debug" | "info" | "warn" | "error";

const LEVELS: readonly LogLevel[] = ["debug", "info", "warn", "error"];

/** Values of a log line in addition to its message, for machines. */
export type LogFields = Readonly<Record<string, string | number>>;

/** Writes a line, unless it is below the log's level. */
export type Log = (level: LogLevel, message: string, fields?: LogFields) => void;

/**
 * Creates a log with one line per event. As JSON, each line is an object with `time`, `level`,
 * `message` and, if there are any, `fields`.
 *
 * @param write gets a whole line, including the line break
 * @param wallMs returns the time for the line, in ms since the Unix epoch
 */
export function createLog(
  options: { level: LogLevel; format: "text" | "json" },
  write: (line: string) => void,
  wallMs: () => number,
): Log {
  const least = LEVELS.indexOf(options.level);
  return (level, message, fields) => {
    if (LEVELS.indexOf(level) < least) return;
    const time = new Date(wallMs()).toISOString();
    const oneLine = message.replace(/\s+/g, (space) => space.includes("\n") ? " | " : space);
    if (options.format === "json") {
      write(JSON.stringify({ time, level, message: oneLine, fields }) + "\n");
    } else {
      write(`${time} ${level.padEnd(5)} ${printable(oneLine)}${textOf(fields)}\n`);
    }
  };
}

/** ` name=value` for each field. Values that are more than a word are quoted. */
function textOf(fields: LogFields | undefined): string {
  if (fields === undefined) return "";
  return Object.entries(fields).map(([name, value]) => {
    const text = printable(String(value));
    return ` ${name}=${/^[^\s"=]+$/.test(text) ? text : JSON.stringify(text)}`;
  }).join("");
}

/**
 * Escapes control characters, so that text from elsewhere can neither break the line nor control
 * the terminal.
 */
function printable(text: string): string {
  // deno-lint-ignore no-control-regex
  return text.replace(/[\x00-\x1f\x7f-\x9f\u2028\u2029]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}
