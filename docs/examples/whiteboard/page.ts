/// <reference lib="dom" />
import { apply, type Board, isStroke, type Stroke } from "./board.ts";
import { board, follow, isLoaded, readHistory, stream, submit, unsent } from "./sync.ts";

type Pen = { id: string; color: string; at?: number[]; stroke?: Stroke };
/** A look at the past. It has `boardAt` once the history is loaded. */
type Past = { stop: AbortController; boardAt?: (count: number) => Board; hasFailed?: boolean };

// The board has one width on all devices. It grows downwards if somebody draws there on a phone.
const WIDTH = 1_600, HEIGHT_MIN = 1_000, HEIGHT_MAX = 4_000;

// Ids sort by time, which keeps unsent edits in order.
const newId = (): string => Date.now().toString(36) + Math.random().toString(36).slice(2, 10);
// index.html has all these elements.
const svg = document.querySelector("svg")!, status = document.querySelector("output")!;
const clear = document.querySelector("button")!;
const ink = svg.querySelector<SVGGElement>("#ink")!, live = svg.querySelector("#live")!;
const slider = document.querySelector<HTMLInputElement>("[type=range]")!;
const color = document.querySelector<HTMLInputElement>("[type=color]")!;
addEventListener("error", ({ error }) => status.value = error.message);

const me: Pen = { id: newId(), color: color.value };
const pens = new Map<string, Pen>();
let present: string[] = [], visible: Stroke[] = [], past: Past | undefined;

function lineOf({ color, points }: Omit<Stroke, "id">, kind = "stroke"): SVGElement {
  const line = document.createElementNS("http://www.w3.org/2000/svg", "polyline");
  line.setAttribute("points", `${points.slice(0, 2)} ${points}`); // One point makes a dot.
  line.setAttribute("class", kind);
  line.style.color = color;
  return line;
}

function showBoard(): void {
  const earlier = past?.boardAt?.(slider.valueAsNumber);
  const shown = earlier ?? new Map(board), edits = unsent();
  if (!earlier) edits.forEach((edit) => apply(shown, edit));
  const strokes = [...shown.values()].filter((stroke) => stroke !== null);
  let same = 0;
  while (same < strokes.length && strokes[same]?.id === visible[same]?.id) same++;
  while (ink.children[same]) ink.lastChild?.remove();
  for (const stroke of strokes.slice(same)) ink.append(lineOf(stroke));
  visible = strokes;
  if (!me.stroke?.points.length) fitInk(); // The board must not move under the pen.
  svg.ariaBusy = `${past !== undefined && !earlier}`;
  clear.disabled = past !== undefined;
  if (earlier) status.value = `Edit ${earlier.size} of ${slider.max}`;
  else if (past) status.value = past.hasFailed ? "Can't load the history" : "Loading…";
  else {
    status.value = edits.length > 0 ? `${edits.length} unsaved` : isLoaded ? "Saved" : "Opening…";
    slider.max = `${board.size}`;
    slider.value = slider.max;
  }
}

/** Zooms out until the lowest stroke is visible. */
function fitInk(): void {
  const { y, height } = ink.getBBox();
  const bottom = Math.min(Math.max(y + height, HEIGHT_MIN), HEIGHT_MAX);
  svg.setAttribute("viewBox", `0 0 ${WIDTH} ${bottom}`);
  svg.style.setProperty("--ratio", `${WIDTH / bottom}`);
}

function showPens(): void {
  live.replaceChildren();
  for (const { id, color, at, stroke } of [me, ...present.flatMap((id) => pens.get(id) ?? [])]) {
    if (isStroke(stroke)) live.append(lineOf(stroke));
    const cursor = { color, points: at };
    if (isStroke(cursor) && id !== me.id) live.append(lineOf(cursor, "cursor"));
  }
}

function move(event: PointerEvent): void {
  const { left, top, width, height } = svg.getBoundingClientRect();
  const within = (pixels: number, max: number) => Math.min(Math.max(pixels, 0), max);
  me.at = [within(event.x - left, width), within(event.y - top, height)]
    .map((pixels) => Math.round(pixels * WIDTH / width));
  // A long line becomes several strokes, because a signal holds 16 KiB.
  if (me.stroke && me.stroke.points.push(...me.at) >= 2_000) finish(me.at);
  showPens();
}

function finish(next?: number[]): void {
  if (me.stroke) submit(me.stroke);
  me.stroke = next && { id: newId(), color: me.color, points: next };
  leavePast();
  showBoard();
  showPens();
}

function leavePast(): void {
  past?.stop.abort();
  past = undefined;
}

async function enterPast(): Promise<void> {
  const own: Past = past = { stop: new AbortController() };
  function onWait(problem: unknown): void {
    own.hasFailed = problem !== undefined;
    showBoard();
  }
  try {
    own.boardAt = await readHistory({ signal: own.stop.signal, onWait });
    showBoard();
  } catch (error) {
    onWait(error);
  }
}

svg.onpointerdown = (event) => {
  if (event.button !== 0 || !event.isPrimary) return;
  svg.setPointerCapture(event.pointerId);
  finish([]);
  move(event);
};
svg.onpointermove = (event) => event.isPrimary && move(event);
svg.onlostpointercapture = (event) => event.isPrimary && finish();
svg.onpointerleave = (event) => {
  // A mouse is still somewhere, but a lifted finger or stylus isn't.
  if (event.isPrimary && event.pointerType !== "mouse") me.at = undefined;
};
color.oninput = () => me.color = color.value;
clear.onclick = () => {
  finish();
  if (visible.length > 0) submit({ id: newId(), erases: visible.map(({ id }) => id) });
  showBoard();
};
slider.oninput = () => {
  // After a failure, the next move of the slider tries again.
  if (slider.value === slider.max || (past?.hasFailed && !past.boardAt)) leavePast();
  if (slider.value !== slider.max && !past) enterPast();
  showBoard();
};

// Presence is too slow for a pen, so it only tells who is there. Pens are signals, 20 a second.
const signals = stream.signals<Pen>("pens");
async function sendPen(): Promise<void> {
  for (let sent = "";; await new Promise((resolve) => setTimeout(resolve, 50))) {
    // A newcomer needs the pen, too. A signal can get lost, so it is repeated every five seconds.
    const news = JSON.stringify([me, present, Math.floor(Date.now() / 5_000)]);
    if (news !== sent) await signals.send(me).catch(console.warn);
    sent = news;
  }
}
async function watchPens(): Promise<void> {
  for await (const pen of signals.open()) {
    if (pen?.id) pens.set(pen.id, pen);
    showPens();
  }
}
async function watchPeople(): Promise<void> {
  for await (present of stream.signals("people").presence(me.id)) showPens();
}
for (const loop of [sendPen, watchPens, watchPeople]) loop().catch(reportError);

showBoard();
for await (const _ of follow()) showBoard();
