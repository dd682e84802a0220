/**
 * Limits how many blocks use a group of hot spans at once (TXN-44). A *window* has a number of *turns*, each of which is
 * a key without a row. A block reserves one of them until it ends.
 *
 * Commits widen the window by a constant factor, and each failure narrows it. The two balance at a share of failures
 * that does not depend on the workload: 0.4% at up to two turns, and 0.9% from four turns on. The nodes send each
 * other every change, and the last one to arrive applies. Disagreement only admits too many or too few blocks.
 */
import { crc32Text } from '../../../base/checksum.ts';
import { tablePrefix } from '../../../base/kv/keyspace.ts';
import type { Key, Span } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import { TURN_INFIX } from '../../protocol/reservations.ts';
import { tableOfPlace } from './places.ts';

/** A node adjusts the window after this many of its own commits. */
const STEP_COMMITS = threshold('turn-window.STEP_COMMITS', 16, 1);
/** The width doubles with this many commits in the cluster, provided that blocks wait for turns. */
const DOUBLING_COMMITS = threshold('turn-window.DOUBLING_COMMITS', 256, 4);
/** It doubles sooner until its first failure, so that a window which is far too narrow costs little. */
const FIRST_DOUBLING_COMMITS = threshold('turn-window.FIRST_DOUBLING_COMMITS', 48, 2);
/** The window closes after this many commits in the cluster without a wait or a failure. */
const QUIET_COMMITS = threshold('turn-window.QUIET_COMMITS', 64, 2);
/** A failure removes this share of the turns, or one turn if that is more. */
const NARROWING = 1 / 4;
/** A width below 1 still has one turn, and delays the second one. */
const WIDTH_MIN = 1 / 4;
/** The window closes at this width. */
const WIDTH_MAX = 1024;
/** Multiples of the golden ratio are spread evenly over the turns, for any number of nodes. */
const NODE_STRIDE = (Math.sqrt(5) - 1) / 2;

/** What the nodes tell each other about a window. */
export interface WindowState {
  /** The common prefix of its turns. */
  readonly key: Key;
  /** By the wall clock of the node that opened it. */
  readonly openedMs: number;
  readonly width: number;
  readonly hasFailed: boolean;
  readonly quietCommits: number;
}

export function newWindowState(place: Span, openedMs: number): WindowState {
  const key = `${tablePrefix(tableOfPlace(place))}${TURN_INFIX}${crc32Text(place.start)}/` as Key;
  return { key, openedMs, width: 1, hasFailed: false, quietCommits: 0 };
}

/** `isCovered` is false if the cycle was on rows outside the window's spans. One turn was then not too many. */
export function narrowed(state: WindowState, isCovered: boolean): WindowState {
  const { width } = state;
  if (!isCovered && width < 2) return { ...state, width: Math.min(width, 1), quietCommits: 0 };
  const removed = Math.min(width / 2, Math.max(1, width * NARROWING));
  return {
    ...state,
    width: Math.max(WIDTH_MIN, width - removed),
    hasFailed: true,
    quietCommits: 0,
  };
}

/** The earlier failures say little about a window that now covers other rows. */
export function restarted(state: WindowState): WindowState {
  return { ...state, width: Math.max(1, state.width), hasFailed: false, quietCommits: 0 };
}

export function isClosed({ width, quietCommits }: WindowState): boolean {
  return width >= WIDTH_MAX || quietCommits >= QUIET_COMMITS.value;
}

/** Orders windows in the same way on all nodes. When windows merge, the first one remains. */
export function compareAge(a: WindowState, b: WindowState): number {
  return a.openedMs - b.openedMs || Number(a.key > b.key) - Number(a.key < b.key);
}

export class TurnWindow {
  state: WindowState;
  /** When it opened or got a hull, by this node's monotonic clock. Older blocks may have used its rows without turns. */
  sinceMs: number;
  #mergedInto: TurnWindow | undefined;
  /** This node's commits since its last adjustment, and whether one of those blocks has waited. */
  #commits = 0;
  #hasWaits = false;
  /** For each turn, the number of this node's blocks that hold it or wait for it. */
  readonly #users: number[] = [];

  constructor(state: WindowState, nowMs: number) {
    this.state = state;
    this.sinceMs = nowMs;
  }

  /** This window, or the one that has replaced it. */
  get current(): TurnWindow {
    return this.#mergedInto === undefined ? this : (this.#mergedInto = this.#mergedInto.current);
  }

  get turnCount(): number {
    return Math.max(1, Math.floor(this.state.width));
  }

  mergeInto(other: TurnWindow): void {
    this.#mergedInto = other;
  }

  /** Returns the turn with the shortest queue. A node knows only its own blocks, so each node prefers other turns. */
  enter(node: number): number {
    const count = this.turnCount;
    const first = Math.floor(((node * NODE_STRIDE) % 1) * count);
    let best = first;
    for (let i = 1; i < count && this.#usersOf(best) > 0; i++) {
      const turn = (first + i) % count;
      if (this.#usersOf(turn) < this.#usersOf(best)) best = turn;
    }
    this.#users[best] = this.#usersOf(best) + 1;
    return best;
  }

  leave(turn: number): void {
    this.#users[turn] = this.#usersOf(turn) - 1;
  }

  /** Counts a block that had a turn and did not fail. Returns the next state if an adjustment is due. */
  noteCommit(hasWaited: boolean): WindowState | undefined {
    this.#hasWaits ||= hasWaited;
    if (++this.#commits < STEP_COMMITS.value) return undefined;
    const { state } = this;
    const doubling = state.hasFailed ? DOUBLING_COMMITS : FIRST_DOUBLING_COMMITS;
    const next = this.#hasWaits
      ? { ...state, width: state.width * 2 ** (this.#commits / doubling.value), quietCommits: 0 }
      : { ...state, quietCommits: state.quietCommits + this.#commits };
    this.#commits = 0;
    this.#hasWaits = false;
    return next;
  }

  #usersOf(turn: number): number {
    return this.#users[turn] ?? 0;
  }
}
