/// <reference lib="dom" />
import { apply, type Board, type Stroke } from "./board.ts";
import { board, follow, readHistory, stream, submit, unsent } from "./sync.ts";

type Pen = { id: string; color: string; at?: number[]; stroke?: Stroke };

// Ids sort by time, which keeps unsent edits in order.
const newId = (): string => Date.now().toString(36) + Math.random().toString(36).slice(2, 10);
// index.html has all these elements.
const svg = document.querySelector("svg")!, status = document.querySelector("output")!;
const ink = svg.querySelector("#ink")!, live = svg.querySelector("#live")!;
const slider = document.querySelector<HTMLInputElement>("[type=range]")!;
const color = document.querySelector<HTMLInputElement>("[type=color]")!;
addEventListener("error", ({ error }) => status.value = error.message);

const me: Pen = { id: newId(), color: color.value };
const pens = new Map<string, Pen>();
let present: string[] = [], visible: Stroke[] = [], past: Board | undefined, isLoaded = false;
let history: ReturnType<typeof readHistory> | undefined;

function lineOf({ color, points }: Omit<Stroke, "id">, kind = "stroke"): SVGElement {
  const line = document.createElementNS("http://www.w3.org/2000/svg", "polyline");
  line.setAttribute("points", `${points.slice(0, 2)} ${points}`); // One point makes a dot.
  line.setAttribute("class", kind);
  line.style.color = color;
  return line;
}

function showBoard(): void {
  const shown = new Map(past ?? board), edits = unsent();
  if (!past) edits.forEach((edit) => apply(shown, edit));
  const strokes = [...shown.values()].filter((stroke) => stroke !== null);
  let same = 0;
  while (same < strokes.length && strokes[same]?.id === visible[same]?.id) same++;
  while (ink.children[same]) ink.lastChild?.remove();
  for (const stroke of strokes.slice(same)) ink.append(lineOf(stroke));
  visible = strokes;
  status.value = edits.length > 0 ? `${edits.length} unsaved` : isLoaded ? "Saved" : "Opening…";
  if (past) status.value = `Edit ${past.size} of ${slider.max}`;
  else [slider.max, slider.value, history] = [`${board.size}`, `${board.size}`, undefined];
}

function showPens(): void {
  live.replaceChildren();
  for (const { id, color, at, stroke } of [me, ...present.flatMap((id) => pens.get(id) ?? [])]) {
    if (stroke) live.append(lineOf(stroke));
    if (at && id !== me.id) live.append(lineOf({ color, points: at }, "cursor"));
  }
}

function move(event: PointerEvent): void {
  const { x, y } = new DOMPoint(event.x, event.y).matrixTransform(svg.getScreenCTM()?.inverse());
  me.at = [Math.round(x), Math.round(y)];
  // A long line becomes several strokes, because a signal holds 16 KiB.
  if (me.stroke && me.stroke.points.push(...me.at) >= 2_000) finish(me.at);
  showPens();
}

function finish(next?: number[]): void {
  if (me.stroke) submit(me.stroke);
  me.stroke = next && { id: newId(), color: me.color, points: next };
  past = undefined;
  showBoard();
  showPens();
}

svg.onpointerdown = (event) => {
  if (event.button !== 0 || !event.isPrimary) return;
  svg.setPointerCapture(event.pointerId);
  finish([]);
  move(event);
};
svg.onpointermove = (event) => event.isPrimary && move(event);
svg.onlostpointercapture = (event) => event.isPrimary && finish();
color.oninput = () => me.color = color.value;
document.querySelector("button")?.addEventListener("click", () => {
  finish(); // It also returns to the present.
  if (visible.length > 0) submit({ id: newId(), erases: visible.map(({ id }) => id) });
  showBoard();
});
slider.oninput = async () => {
  past ??= board; // New edits must not move the slider while the history loads.
  const boardAt = await (history ??= readHistory());
  past = slider.value === slider.max ? undefined : boardAt(slider.valueAsNumber);
  showBoard();
};

// Presence is too slow for a pen, so it only tells who is there. Pens are signals, 20 a second.
const signals = stream.signals<Pen>("pens");
async function sendPen(): Promise<void> {
  for (let sent = "";; await new Promise((resolve) => setTimeout(resolve, 50))) {
    const news = JSON.stringify([me, present]); // A newcomer needs the pen, too.
    if (news !== sent) await signals.send(me).catch(console.warn);
    sent = news;
  }
}
async function watchPens(): Promise<void> {
  for await (const pen of signals.open()) {
    pens.set(pen.id, pen);
    showPens();
  }
}
async function watchPeople(): Promise<void> {
  for await (present of stream.signals("people").presence(me.id)) showPens();
}
for (const loop of [sendPen, watchPens, watchPeople]) loop().catch(reportError);

showBoard();
for await (const _ of follow()) {
  isLoaded = true;
  showBoard();
}
