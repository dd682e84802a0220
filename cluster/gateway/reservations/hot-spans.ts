/**
 * The spans for which blocks take turns (TXN-44). Blocks that use the same rows in different orders form cycles, and each
 * cycle aborts one of them. The victim's node reports its places (places.ts) to all nodes:
 *
 * - The places of a first cycle are only suspects. If a later cycle overlaps two suspects or a hot span, its places
 *   become hot, and share a window of turns (turn-window.ts). Windows that one cycle touches merge.
 * - If the victim had a turn, the window narrows.
 * - If the cycles of a table keep coming on new rows, their hull becomes hot (cycle-hull.ts).
 *
 * The victim's node makes these decisions, and the others apply them. A report describes one cycle, so a node that has
 * missed one or has restarted learns from the next cycles.
 */
import { must } from '../../../base/assert.ts';
import type { Clock } from '../../../base/env/env.ts';
import { isTablePrefix } from '../../../base/kv/keyspace.ts';
import { type KvPeers, question } from '../../../base/kv/peer-question.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { Key, Span } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import { type Place, tableOfPlace } from './places.ts';
import { type KnownSpan, TableSpans } from './table-spans.ts';
import type { WindowState } from './turn-window.ts';
import {
  TurnWindow,
  compareAge,
  isClosed,
  narrowed,
  newWindowState,
  restarted,
} from './turn-window.ts';

/** The least recently used table is forgotten. So is the least recently changed window, with its spans. */
const TABLES_MAX = threshold('hot-spans.TABLES_MAX', 64, 2);
const WINDOWS_MAX = threshold('hot-spans.WINDOWS_MAX', 1024, 2);
/** A table is forgotten after this many of the node's blocks have used it without a turn or a cycle. */
const IDLE_COMMITS = threshold('hot-spans.IDLE_COMMITS', 4096, 8);
/** A report has at most this many places, this many spans of hulls, and this many keys of windows. */
const REPORT_SPANS_MAX = threshold('hot-spans.REPORT_SPANS_MAX', 32, 2);
/** A place with a longer bound is not reported. */
const KEY_BYTES_MAX = threshold('hot-spans.KEY_BYTES_MAX', 256, 16);

interface TableReport {
  readonly tableId: number;
  readonly places: readonly (Place & { readonly isHot: boolean })[];
  readonly hull: readonly Span[];
  /** See `TableSpans.commits`. */
  readonly commits: number;
}

/** A cycle, or only the new state of a window if there are no tables. */
interface Report {
  readonly tables: readonly TableReport[];
  /** The window of the hot places and the hulls, if there are any. */
  readonly window: WindowState | undefined;
  /** The windows in which the victim had turns. */
  readonly heldKeys: readonly Key[];
}

export const HOT_SPANS_QUESTION = question<Report, true>({
  kind: 'hot spans',
  since: 9,
  purpose: 'Share the spans of a cycle, or the width of the window of turns for hot spans.',
});

export class HotSpans {
  readonly #peers: KvPeers;
  readonly #clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  readonly #tables = new LruCache<number, TableSpans>(TABLES_MAX.value);
  /** In the order of their last changes. None of them has been merged into another. */
  readonly #windows = new Map<Key, TurnWindow>();

  constructor(peers: KvPeers, clock: Pick<Clock, 'wallMs' | 'monotonicMs'>) {
    this.#peers = peers;
    this.#clock = clock;
    peers.onQuestion(HOT_SPANS_QUESTION, (report) => {
      this.#apply(report);
      return true;
    });
  }

  get isEmpty(): boolean {
    return this.#tables.size === 0;
  }

  /** Returns undefined if the table has had no recent cycle. */
  of(tableId: number): TableSpans | undefined {
    return this.#tables.get(tableId);
  }

  /** Counts a block that has used the table, and has not failed. */
  noteCommit(tableId: number, suspects: Iterable<KnownSpan>, hadTurn: boolean): void {
    const table = this.of(tableId);
    if (table === undefined) return;
    table.noteUse(suspects);
    table.commits++;
    table.idleCommits = hadTurn ? 0 : table.idleCommits + 1;
    if (table.idleCommits >= IDLE_COMMITS.value) this.#tables.delete(tableId);
  }

  /** Counts a block that had a turn in the window, and has not failed. */
  noteTurn(window: TurnWindow, hasWaited: boolean): void {
    const next = this.#isOpen(window) ? window.noteCommit(hasWaited) : undefined;
    if (next !== undefined) this.#publish({ tables: [], window: next, heldKeys: [] });
  }

  /** Records the places of a block that has failed, and the windows in which it had turns. */
  noteCycle(all: readonly Place[], turns: readonly TurnWindow[], beganMs: number): void {
    const places = reportable(all);
    if (places.length === 0) return;
    const held = turns.filter((each) => this.#isOpen(each)).slice(0, REPORT_SPANS_MAX.value);
    const known = places.filter((place) => this.#at(place).length > 0);
    const isRepeated =
      known.length >= 2 ||
      known.some(({ start }) => isTablePrefix(start)) ||
      held.length + this.#windowsAt(known).length > 0;
    const isHot = (place: Place): boolean =>
      isRepeated && (place.isContended || known.includes(place));
    const tables = this.#reportsOf(places, isHot);
    const hot = hotSpansOf(tables);
    let window: WindowState | undefined;
    if (hot.length + held.length > 0) {
      const [oldest] = [...held, ...this.#windowsAt(hot)].map(stateOf).sort(compareAge);
      window = oldest ?? newWindowState(must(hot[0]), this.#clock.wallMs());
      const isCovered = contendedOf(places).every((each) => this.#windowsAt([each]).length > 0);
      if (held.some(({ sinceMs }) => beganMs >= sinceMs)) window = narrowed(window, isCovered);
      if (this.#beginsHull(tables)) window = restarted(window);
    }
    this.#publish({ tables, window, heldKeys: held.map(({ state }) => state.key) });
  }

  #reportsOf(places: readonly Place[], isHot: (place: Place) => boolean): TableReport[] {
    let room = REPORT_SPANS_MAX.value;
    return Array.from(Map.groupBy(places, tableOfPlace), ([tableId, own]) => {
      const table = this.#tableOf(tableId);
      const { commits, hasHull } = table;
      const hull = table.evidence.spansAfter(own, commits, hasHull).slice(0, room);
      room -= hull.length;
      table.commits = 0;
      const marked = own.map((place) => ({ ...place, isHot: isHot(place) }));
      return { tableId, places: marked, hull, commits };
    });
  }

  #beginsHull(tables: readonly TableReport[]): boolean {
    return tables.some(
      ({ tableId, hull }) => hull.length > 0 && this.of(tableId)?.hasHull !== true,
    );
  }

  #publish(report: Report): void {
    this.#apply(report);
    void this.#peers.askPeers(HOT_SPANS_QUESTION, report);
  }

  #apply({ tables, window: state, heldKeys }: Report): void {
    // A node that does not know the window has no spans for it either.
    if (tables.length === 0 && !this.#windows.has(must(state).key)) return;
    const held = heldKeys.flatMap((key) => this.#windows.get(key) ?? []);
    const window = state && this.#merge(state, [...held, ...this.#windowsAt(hotSpansOf(tables))]);
    if (this.#beginsHull(tables)) must(window).sinceMs = this.#clock.monotonicMs();
    for (const { tableId, places, hull, commits } of tables) {
      const table = this.#tableOf(tableId);
      table.idleCommits = 0;
      table.add(places.map((each) => ({ ...each, window: each.isHot ? window : undefined })));
      table.setHull(hull, window);
      table.evidence.noteCycle(places, commits);
    }
    if (window !== undefined && isClosed(window.state)) this.#close(window);
    if (this.#windows.size > WINDOWS_MAX.value)
      this.#close(must(this.#windows.values().next().value));
  }

  /** Keeps the oldest window, so that nodes agree even if they get the reports in different orders. */
  #merge(state: WindowState, others: readonly TurnWindow[]): TurnWindow {
    const reported =
      this.#windows.get(state.key) ?? new TurnWindow(state, this.#clock.monotonicMs());
    reported.state = { ...state, openedMs: Math.min(state.openedMs, reported.state.openedMs) };
    const all = [...new Set([reported, ...others])].sort((a, b) => compareAge(a.state, b.state));
    const oldest = must(all[0]);
    for (const window of all) {
      this.#windows.delete(window.state.key);
      if (window !== oldest) window.mergeInto(oldest);
    }
    this.#windows.set(oldest.state.key, oldest);
    return oldest;
  }

  #close(window: TurnWindow): void {
    this.#windows.delete(window.state.key);
    for (const table of this.#tables.values()) table.forget(window);
  }

  #isOpen(window: TurnWindow): boolean {
    return this.#windows.get(window.state.key) === window;
  }

  #at(place: Span): KnownSpan[] {
    return this.of(tableOfPlace(place))?.at(place) ?? [];
  }

  #windowsAt(places: readonly Span[]): TurnWindow[] {
    return places
      .flatMap((place) => this.#at(place))
      .flatMap(({ window }) => window?.current ?? []);
  }

  #tableOf(tableId: number): TableSpans {
    let table = this.of(tableId);
    if (table === undefined) this.#tables.set(tableId, (table = new TableSpans()));
    return table;
  }
}

/** Applies the limits of a report, and prefers the contended places. */
function reportable(places: readonly Place[]): Place[] {
  return places
    .filter(({ start, end }) => Math.max(start.length, end.length) <= KEY_BYTES_MAX.value)
    .sort((a, b) => Number(b.isContended) - Number(a.isContended))
    .slice(0, REPORT_SPANS_MAX.value);
}

function contendedOf(places: readonly Place[]): Place[] {
  return places.filter(({ isContended }) => isContended);
}

function hotSpansOf(tables: readonly TableReport[]): Span[] {
  return tables.flatMap(({ places, hull }) => [...places.filter(({ isHot }) => isHot), ...hull]);
}

function stateOf({ state }: TurnWindow): WindowState {
  return state;
}
