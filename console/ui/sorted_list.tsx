import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { ROW_HEIGHT, VirtualList } from "./virtual_list.tsx";

/** A column of a {@linkcode SortedList}. */
export interface Column<T> {
  readonly title: string;
  /** What it is sorted by: texts from A to Z, numbers from the largest. */
  readonly value: (row: T) => string | number;
  readonly cell: (row: T) => ComponentChildren;
  /** Class of its cells. @default "number" */
  readonly class?: string;
}

/** The column that each list was last sorted by. */
const sortedBy = new Map<string, number>();

/** A table that is in the order of its rows, until you choose a column. */
export function SortedList<T>(
  { label, name, place = name, columns, rows, onOpen, onNeed, children }: {
    readonly label: string;
    /** Class for the widths of its columns. */
    readonly name: string;
    /** Name for restoring its scroll position. */
    readonly place?: string;
    readonly columns: readonly Column<T>[];
    readonly rows: readonly T[];
    readonly onOpen?: (row: T) => void;
    /** Called with the rows that have to be loaded: the visible ones, or all to sort them. */
    readonly onNeed?: (first: number, last: number) => void;
    /** Shown if there are no rows. */
    readonly children: ComponentChildren;
  },
) {
  const [by, setBy] = useState(sortedBy.get(name));
  const sorted = useMemo(() => {
    const { value } = columns[by === 0 && onNeed ? -1 : by ?? -1] ?? {};
    return value === undefined ? rows : rows.toSorted((one, other) => {
      const [a, b] = [value(one), value(other)];
      return typeof a === "number" ? Number(b) - a : a.localeCompare(String(b));
    });
  }, [rows, by]);
  // Lists that load their rows are in the order of their first column.
  const needsAll = (by ?? 0) > 0;
  useEffect(() => needsAll ? onNeed?.(0, Infinity) : undefined, [needsAll, rows]);
  const [first] = rows;
  const isOfTexts = first !== undefined && typeof columns[by ?? -1]?.value(first) === "string";
  return (
    <VirtualList
      label={label}
      place={place}
      class={name}
      onVisible={needsAll ? undefined : onNeed}
      columns={columns.map(({ title }) => title)}
      order={{
        by,
        direction: isOfTexts ? "ascending" : "descending",
        onChoose(column) {
          sortedBy.set(name, column);
          setBy(column);
        },
      }}
      rowCount={sorted.length}
      rowHeight={ROW_HEIGHT}
      item={(index) => sorted[index]}
      cells={(row) =>
        row === undefined
          ? null
          : columns.map((column) => (
            <span key={column.title} role="gridcell" class={column.class ?? "number"}>
              {column.cell(row)}
            </span>
          ))}
      onOpen={(index) => {
        const row = sorted[index];
        if (row !== undefined) onOpen?.(row);
      }}
    >
      {children}
    </VirtualList>
  );
}
