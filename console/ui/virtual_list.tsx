import type { ComponentChildren, VNode } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";

const isTouch = matchMedia("(pointer: coarse)").matches;
/** Height of a row in pixels. Larger on touch screens. */
export const ROW_HEIGHT = isTouch ? 44 : 36;
/** Height of a row with a single line of text. */
export const DENSE_ROW_HEIGHT = isTouch ? 40 : 30;

/** Height of the titles of the columns, as in the style sheet. */
const HEADER_HEIGHT = 32;

/** Scroll positions of lists, so that the back button returns to the same row. */
const places = new Map<string, { readonly top: number; readonly current: number | undefined }>();

/** Number of rendered rows outside of the visible area, so that fast scrolling shows no gaps. */
const SPARE_ROWS = 12;

/** A table that only renders visible rows. */
export interface VirtualListProps<T> {
  /** For screen readers. */
  readonly label: string;
  readonly columns: readonly string[];
  /** Makes the titles of the columns buttons that sort the rows. */
  readonly order?: {
    readonly by: number | undefined;
    readonly direction: "ascending" | "descending";
    readonly onChoose: (column: number) => void;
  };
  /** Class for the widths of the columns in the style sheet. */
  readonly class: string;
  readonly rowCount: number;
  /** Returns the content of a row. The row is only rendered again if this value changes. */
  readonly item: (index: number) => T;
  /** In pixels. All rows have the same height. */
  readonly rowHeight: number;
  /**
   * Number of the first row. If rows are added or removed before it, the list scrolls, so that you
   * keep seeing the same rows.
   */
  readonly firstNumber?: number;
  /** Whether new rows appear at the top. At the top of the list, they push the others down. */
  readonly isNewestFirst?: boolean;
  /** The row that somebody has asked for. The list and the keys begin there. */
  readonly start?: number | undefined;
  /** If this changes, all rows are rendered again. */
  readonly renderKey?: string;
  /** Name of the list, to restore its scroll position. */
  readonly place?: string;
  /** The cells of a row. */
  readonly cells: (item: T) => ComponentChildren;
  readonly selected?: number | undefined;
  /** Called with Enter or a click. */
  readonly onOpen: (index: number) => void;
  /** Called as the arrow keys move through the list. */
  readonly onMove?: (index: number) => void;
  /** Called with the visible rows after scrolling. */
  readonly onVisible?: (first: number, last: number) => void;
  /** Shown instead of the rows if there are none. */
  readonly children?: ComponentChildren;
}

/** The last rendered version of a row. */
interface RenderedRow<T> {
  readonly item: T;
  readonly index: number;
  readonly isActive: boolean;
  readonly node: VNode;
}

/** A list that only renders the rows in view, so that it can have very many. */
export function VirtualList<T>(props: VirtualListProps<T>) {
  const { label, columns, rowCount, rowHeight, firstNumber = 0, selected, onVisible, order } =
    props;
  const id = useId();
  const scroller = useRef<HTMLDivElement>(null);
  const [view, setView] = useState({ first: 0, last: 0 });
  /** Number of the row that was selected with the arrow keys. */
  const [current, setCurrent] = useState(places.get(props.place ?? "")?.current);
  const reached = useRef(current);
  const reach = (number: number) => setCurrent(reached.current = number);
  const active = selected ?? (current === undefined ? undefined : current - firstNumber);
  const shownActive = active !== undefined && active >= 0 && active < rowCount ? active : undefined;

  const measure = () => {
    const element = scroller.current;
    if (element === null) return;
    const first = Math.floor(element.scrollTop / rowHeight);
    const last = Math.ceil((element.scrollTop + element.clientHeight) / rowHeight);
    setView((view) => view.first === first && view.last === last ? view : { first, last });
  };

  const { place } = props;
  const isEmpty = rowCount === 0;
  useLayoutEffect(() => {
    const element = scroller.current;
    if (place === undefined || isEmpty || element === null) return;
    element.scrollTop = places.get(place)?.top ?? 0;
    return () => places.set(place, { top: element.scrollTop, current: reached.current });
  }, [place, isEmpty]);

  const { start = 0 } = props;
  useLayoutEffect(() => {
    if (start > 0) scroller.current?.scrollTo(0, start * rowHeight);
  }, []);

  const before = useRef(firstNumber);
  useLayoutEffect(() => {
    const element = scroller.current;
    const added = before.current - firstNumber;
    before.current = firstNumber;
    const isFollowing = props.isNewestFirst && (element?.scrollTop ?? 0) <= rowHeight / 2;
    if (element !== null && added !== 0 && !isFollowing) {
      element.scrollTop += added * rowHeight;
    }
    measure();
  }, [firstNumber, rowCount, rowHeight]);

  useEffect(() => {
    const element = scroller.current;
    if (element === null) return;
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    return () => observer.disconnect();
  }, []);

  const first = Math.max(0, Math.min(view.first, rowCount) - SPARE_ROWS);
  const last = Math.min(rowCount, view.last + SPARE_ROWS);
  useEffect(() => onVisible?.(view.first, Math.min(rowCount, view.last)), [
    view,
    rowCount,
    firstNumber,
  ]);

  const reveal = (index: number) => {
    reach(index + firstNumber);
    const element = scroller.current;
    if (element === null) return;
    const top = index * rowHeight;
    const bottom = top + rowHeight + HEADER_HEIGHT;
    if (top < element.scrollTop) element.scrollTop = top;
    else if (bottom > element.scrollTop + element.clientHeight) {
      element.scrollTop = bottom - element.clientHeight;
    }
  };

  // A link or the back button can select a row, too.
  useLayoutEffect(() => {
    if (selected !== undefined) reveal(selected);
  }, [selected === undefined ? undefined : selected + firstNumber]);

  const moveTo = (index: number) => {
    const to = Math.max(0, Math.min(rowCount - 1, index));
    reveal(to);
    props.onMove?.(to);
  };

  const onKeyDown = (event: KeyboardEvent) => {
    if (event.ctrlKey || event.metaKey || event.altKey || rowCount === 0) return;
    if (event.key === "Enter" && event.target instanceof HTMLButtonElement) return;
    // The first key reaches a visible row.
    const top = Math.round((scroller.current?.scrollTop ?? 0) / rowHeight);
    const from = shownActive ?? (start > top && start < view.last ? start : top);
    const step = shownActive === undefined ? 0 : 1;
    const page = Math.max(1, view.last - view.first - 2);
    const to: Record<string, number> = {
      ArrowDown: from + step,
      ArrowUp: from - step,
      PageDown: from + page,
      PageUp: from - page,
      Home: 0,
      End: rowCount - 1,
    };
    const target = to[event.key];
    if (target !== undefined) moveTo(target);
    else if (event.key === "Enter") props.onOpen(from);
    else return;
    event.preventDefault();
  };

  const latest = useRef(props);
  latest.current = props;
  const render = (item: T, index: number, isActive: boolean) => {
    const number = index + firstNumber;
    const open = (event: MouseEvent) => {
      // The browser opens links in new tabs itself.
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      reach(number);
      latest.current.onOpen(index);
    };
    return (
      <div
        key={number}
        id={`${id}-${number}`}
        role="row"
        class="row"
        aria-rowindex={index + 2}
        aria-selected={isActive}
        style={{ top: `${index * rowHeight}px`, height: `${rowHeight}px` }}
        onClick={open}
      >
        {props.cells(item)}
      </div>
    );
  };
  const rendered = useRef(new Map<number, RenderedRow<T>>());
  const renderKey = useRef(props.renderKey);
  if (renderKey.current !== props.renderKey) rendered.current.clear();
  renderKey.current = props.renderKey;
  const rows = new Map<number, RenderedRow<T>>();
  for (let index = first; index < last; index++) {
    const item = props.item(index);
    const isActive = index === shownActive;
    const before = rendered.current.get(index + firstNumber);
    const isSame = before?.item === item && before.index === index && before.isActive === isActive;
    const row = isSame ? before : { item, index, isActive, node: render(item, index, isActive) };
    rows.set(index + firstNumber, row);
  }
  rendered.current = rows;
  return (
    <div
      ref={scroller}
      class={`list ${props.class}`}
      role="grid"
      aria-label={label}
      aria-rowcount={rowCount + 1}
      aria-activedescendant={shownActive === undefined
        ? undefined
        : `${id}-${shownActive + firstNumber}`}
      tabIndex={0}
      onScroll={measure}
      onKeyDown={onKeyDown}
    >
      <div role="row" class="row columns" aria-rowindex={1}>
        {columns.map((column, at) => (
          <span
            key={column}
            role="columnheader"
            aria-sort={order?.by === at ? order.direction : undefined}
          >
            {order === undefined
              ? column
              : <button type="button" onClick={() => order.onChoose(at)}>{column}</button>}
          </span>
        ))}
      </div>
      {rowCount === 0
        ? props.children
        : (
          <div role="rowgroup" class="rows" style={{ height: `${rowCount * rowHeight}px` }}>
            {Array.from(rows.values(), ({ node }) => node)}
          </div>
        )}
    </div>
  );
}
