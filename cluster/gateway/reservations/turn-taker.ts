/** One block's use of hot spans (hot-spans.ts): the turns that it needs and holds, and the report of its outcome. */
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { TxnContext } from '../txn.ts';
import type { Place } from './places.ts';
import type { KnownSpan } from './table-spans.ts';
import { type TurnWindow, compareAge } from './turn-window.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A block requests at most this many turns, and then goes on without further ones. */
const TURNS_MAX = threshold('turn-taker.TURNS_MAX', 16, 1);
/** It counts as a user of at most this many suspects in each table. */
const SUSPECTS_MAX = threshold('turn-taker.SUSPECTS_MAX', 64, 1);

export interface Turn {
  readonly window: TurnWindow;
  readonly number: number;
  /** The key to reserve. */
  readonly key: Key;
  hasWaited: boolean;
}

type Services = TxnContext<'self' | 'hotSpans'>['services'];

const NO_TURNS: readonly Turn[] = [];

export class TurnTaker {
  readonly #services: Services;
  readonly #mayUse: (tableId: number) => boolean;
  #turns = NO_TURNS;
  #requests = 0;
  /** The tables with recent cycles that it has used, each with the suspects that it has used there. */
  #used: Map<number, Set<KnownSpan>> | undefined;
  #hasReported = false;

  /** `mayUse` tells whether the transaction may delay all other blocks that use a table's hot spans. */
  constructor(services: Services, mayUse: (tableId: number) => boolean) {
    this.#services = services;
    this.#mayUse = mayUse;
  }

  get count(): number {
    return this.#turns.length;
  }

  /** Records a use of the places. Returns a window in which it needs a turn first, in the same order for all blocks. */
  dueFor(places: readonly Span[]): TurnWindow | undefined {
    let due: TurnWindow | undefined;
    for (const place of places) {
      const tableId = tableIdOf(place.start) ?? 0;
      const table = this.#services.hotSpans.of(tableId);
      if (table === undefined || !this.#mayUse(tableId)) continue;
      this.#used ??= new Map();
      const suspects = this.#used.getOrInsertComputed(tableId, () => new Set());
      for (const span of table.at(place)) {
        const window = span.window?.current;
        if (window === undefined) {
          if (suspects.size < SUSPECTS_MAX.value) suspects.add(span);
        } else if (this.#lacks(window) && (!due || compareAge(window.state, due.state) < 0))
          due = window;
      }
    }
    return this.#requests < TURNS_MAX.value ? due : undefined;
  }

  #lacks(window: TurnWindow): boolean {
    return this.#turnIn(window) === undefined && this.#allows(window.state.key);
  }

  #turnIn(window: TurnWindow): Turn | undefined {
    return this.#turns.find((turn) => turn.window.current === window);
  }

  enter(window: TurnWindow): Turn {
    const number = window.enter(this.#services.self);
    const key = `${window.state.key}${number}` as Key;
    const turn = { window, number, key, hasWaited: false };
    this.#turns = [...this.#turns, turn];
    this.#requests++;
    return turn;
  }

  /** Drops a turn that its window has lost by narrowing or merging, and returns whether it did. */
  dropIfLost(turn: Turn): boolean {
    const { window, number } = turn;
    if (window.current === window && number < window.turnCount) return false;
    window.leave(number);
    this.#turns = this.#turns.filter((each) => each !== turn);
    return true;
  }

  /** Reports the block's failure, unless it has done so before. */
  reportCycle(places: readonly Place[], beganMs: number): void {
    if (this.#hasReported) return;
    this.#hasReported = true;
    this.#services.hotSpans.noteCycle(
      places.filter(({ start }) => this.#allows(start)),
      [...new Set(this.#turns.map(({ window }) => window.current))],
      beganMs,
    );
  }

  end(): void {
    if (this.#used === undefined) return;
    const { hotSpans } = this.#services;
    for (const { window, number } of this.#turns) window.leave(number);
    if (this.#hasReported) return;
    for (const { window, hasWaited } of this.#turns) hotSpans.noteTurn(window.current, hasWaited);
    for (const [tableId, suspects] of this.#used)
      hotSpans.noteCommit(tableId, suspects, this.count > 0);
  }

  #allows(key: Key): boolean {
    const tableId = tableIdOf(key);
    return tableId !== undefined && this.#mayUse(tableId);
  }
}
