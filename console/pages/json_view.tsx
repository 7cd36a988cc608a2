import { useMemo, useState } from "preact/hooks";
import {
  colorJson,
  compactJson,
  isContainer,
  type JsonPart,
  kindOf,
  partsOf,
  unescapeJson,
} from "../text/json.ts";
import { formatCount } from "../text/numbers.ts";
import { sliceText, visibleLine } from "../text/visible.ts";
import { Icon } from "../ui/icon.tsx";

/** Messages up to this length are completely expanded. */
const UNFOLDED_LENGTH = 8000;
/** How many values of an object or array to show at first, and to add with each click. */
const SHOWN_PARTS = 100;
/** Arrays of numbers and words up to this length are shown in one line. */
const LINE_LENGTH = 60;
/** How much of a string to show at first. */
const SHOWN_LETTERS = 1000;

/** Shows JSON as a tree. Strings are decoded, and numbers keep their exact digits. */
export function JsonView({ json }: { json: string }) {
  const text = useMemo(() => compactJson(json), [json]);
  return (
    <div class="content json">
      <Part text={text} part={{ start: 0, end: text.length }} isOpen />
    </div>
  );
}

function Part({ text, part, isOpen = false }: { text: string; part: JsonPart; isOpen?: boolean }) {
  const isShort = part.end - part.start <= LINE_LENGTH;
  const line = isShort ? text.slice(part.start, part.end) : "";
  if (isContainer(text, part) && !/^(?:\[[^[{]*\]|\{\})$/.test(line)) {
    return <Container text={text} part={part} isOpen={isOpen || text.length <= UNFOLDED_LENGTH} />;
  }
  return (
    <div class="part">
      <Key part={part} />
      {isContainer(text, part)
        ? colorJson(line).map(([kind, piece], index) => (
          <bdi key={index} class={kind}>
            {visibleLine(unescapeJson(piece.replace(/^,$/, ", ")))}
          </bdi>
        ))
        : <Value token={text.slice(part.start, part.end)} />}
    </div>
  );
}

function Container({ text, part, isOpen }: { text: string; part: JsonPart; isOpen: boolean }) {
  const [isUnfolded, setUnfolded] = useState(isOpen);
  const [shown, setShown] = useState(SHOWN_PARTS);
  const parts = useMemo(() => isUnfolded ? partsOf(text, part) : [], [text, isUnfolded]);
  const open = text[part.start];
  const close = text[part.end - 1];
  return (
    <div class="part">
      <button
        type="button"
        class="fold"
        aria-expanded={isUnfolded}
        onClick={() => setUnfolded(!isUnfolded)}
      >
        <Icon name={isUnfolded ? "down" : "right"} />
        <Key part={part} />
        <span class="mark">{isUnfolded ? open : `${open}…${close}`}</span>
      </button>
      {isUnfolded
        ? (
          <>
            <div class="parts">
              {parts.slice(0, shown).map((inner) => (
                <Part key={inner.start} text={text} part={inner} />
              ))}
              {parts.length > shown
                ? (
                  <button
                    type="button"
                    onClick={() => setShown(shown * 2)}
                  >
                    Show more ({formatCount(parts.length - shown)} left)
                  </button>
                )
                : null}
            </div>
            <span class="mark end">{close}</span>
          </>
        )
        : null}
    </div>
  );
}

function Key({ part: { key } }: { part: JsonPart }) {
  if (key === undefined) return null;
  return (
    <>
      <bdi class="key">{visibleLine(unescapeJson(key.slice(1, -1)))}</bdi>
      <span class="mark">:</span>
    </>
  );
}

function Value({ token }: { token: string }) {
  const [shown, setShown] = useState(SHOWN_LETTERS);
  const text = useMemo(() => unescapeJson(token), [token]);
  return (
    <>
      <bdi class={kindOf(token)}>{visibleLine(sliceText(text, 0, shown))}</bdi>
      {text.length > shown
        ? (
          <button type="button" onClick={() => setShown(shown * 8)}>
            Show more ({formatCount(text.length - shown)} characters left)
          </button>
        )
        : null}
    </>
  );
}
