const SLOTS_MIN = 256;

/**
 * The calls that wait for a reply from another thread or node, by number. A number has 32 bits, and
 * is only used again after all others, so a late reply finds no call.
 *
 * A call's number selects its slot in an array. In a `Map` with thousands of short-lived entries, V8
 * would leave old tables behind that keep calls in memory until a full garbage collection.
 */
export class CallTable<Call> {
  #slots = slotsOf<Call>(SLOTS_MIN);
  #next: number;
  #size = 0;

  /** @param first the first number, for tests */
  constructor(first: number = 0) {
    this.#next = first;
  }

  /** How many calls there are. */
  get size(): number {
    return this.#size;
  }

  /** The number that the next call gets. Numbers whose slots are taken by slow calls are skipped. */
  get next(): number {
    while (this.#slots[this.#indexOf(this.#next)] !== undefined) {
      this.#next = (this.#next + 1) >>> 0;
    }
    return this.#next;
  }

  /** Adds a call, and returns its number. */
  add(call: Call): number {
    const number = this.next;
    this.#slots[this.#indexOf(number)] = { number, call };
    this.#next = (number + 1) >>> 0;
    if (2 * ++this.#size > this.#slots.length) this.#resize(2 * this.#slots.length);
    return number;
  }

  /** Returns the call with this number, if there is one. */
  get(number: number): Call | undefined {
    const slot = this.#slots[this.#indexOf(number)];
    return slot?.number === number ? slot.call : undefined;
  }

  /** Removes and returns the call with this number, if there is one. */
  take(number: number): Call | undefined {
    const call = this.get(number);
    if (call === undefined) return undefined;
    this.#slots[this.#indexOf(number)] = undefined;
    if (--this.#size === 0 && this.#slots.length > 16 * SLOTS_MIN) this.#slots = slotsOf(SLOTS_MIN);
    return call;
  }

  /** Removes and returns the calls that `matches` selects, oldest first. */
  takeAll(matches: (call: Call) => boolean = () => true): Call[] {
    if (this.#size === 0) return [];
    const found = this.#slots.filter((slot) => slot !== undefined && matches(slot.call));
    const ageOf = ({ number }: Slot<Call>): number => (this.#next - number) >>> 0;
    const sorted = (found as Slot<Call>[]).sort((one, other) => ageOf(other) - ageOf(one));
    return sorted.map(({ number }) => this.take(number) as Call);
  }

  #indexOf(number: number): number {
    return number & (this.#slots.length - 1);
  }

  #resize(length: number): void {
    const before = this.#slots;
    this.#slots = slotsOf(length);
    for (const slot of before) if (slot) this.#slots[this.#indexOf(slot.number)] = slot;
  }
}

interface Slot<Call> {
  readonly number: number;
  readonly call: Call;
}

/** @param length a power of two */
function slotsOf<Call>(length: number): (Slot<Call> | undefined)[] {
  return new Array<undefined>(length).fill(undefined);
}
