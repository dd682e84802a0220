/**
 * A lazy DFA that runs a regex program over a text. It follows all NFA paths at once, so the time is linear in the
 * length of the text for any pattern. Each set of NFA instructions becomes a DFA state when it is first reached (subset
 * construction), and is cached.
 */
import type { Alphabet } from './char-set.ts';
import type { Direction, Program } from './program.ts';
import { registerWorkCache, spend } from '../../base/work-budget.ts';
import { threshold } from '../../base/thresholds.ts';

/** The text to match, with the zero-width assertions that are true at each position. */
export interface Subject {
  readonly text: string;
  /** Returns a bit mask of the assertions that are true at a position. Undefined if the pattern has no assertions. */
  readonly conditionsAt: ((at: number) => number) | undefined;
}

/** A DFA state between two characters, before the assertions at that position are evaluated. */
interface State {
  readonly entries: readonly number[];
  /** The state's epsilon closures, keyed by the bit mask of true assertions. */
  readonly settled: Map<number, EpsilonClosure>;
  /** Shortcut to the closure for the bit mask 0, when no assertion is true. */
  plain: EpsilonClosure | undefined;
}

interface EpsilonClosure {
  readonly isDone: boolean;
  /** True if no further match is possible. */
  readonly isDead: boolean;
  /** The instructions in the closure that consume a character. */
  readonly takes: readonly number[];
  /** Cached transitions, indexed by alphabet letter. */
  readonly next: (State | undefined)[];
}

/** Maximum number of cached DFA states. At the limit the cache is cleared, and states are rebuilt on demand. */
const STATES_MAX = threshold('automaton.STATES_MAX', 2000, 2);
/** Maximum total number of instructions in all cached states. The cache is cleared when it is exceeded. */
const ENTRIES_MAX = threshold('automaton.ENTRIES_MAX', 200_000, 4);
/** Number of scanned characters that count as one step of the work budget. */
const CHARACTERS_PER_STEP = 8;

let newWeight = 0;
registerWorkCache(() => (newWeight = 0));

/** Returns how much all automata have grown since the last call, in units of roughly 100 bytes. */
export function takeAutomatonWeight(): number {
  const weight = newWeight;
  newWeight = 0;
  return weight;
}

export class Automaton {
  readonly #program: Program;
  readonly #alphabet: Alphabet;
  readonly #direction: Direction;
  readonly #isUnanchored: boolean;
  readonly #states = new Map<string, State>();
  #start: State | undefined;
  #entryCount = 0;

  /**
   * If `isFloating` is true, the search is unanchored: a match may start at any position, not only where the scan
   * starts.
   */
  constructor(program: Program, alphabet: Alphabet, direction: Direction, isFloating: boolean) {
    newWeight += program.code.length;
    this.#program = program;
    this.#alphabet = alphabet;
    this.#direction = direction;
    this.#isUnanchored = isFloating;
  }

  /**
   * Scans from `from` to `to` and calls `visit` at each position where a match ends. Stops early if `visit` returns
   * true or no further match is possible. Returns the position where it stopped.
   */
  scan(subject: Subject, from: number, to: number, visit: (at: number) => boolean): number {
    const { text, conditionsAt } = subject;
    const alphabet = this.#alphabet;
    const { ascii } = alphabet;
    const isForward = this.#direction === 'forward';
    let state = (this.#start ??= this.#stateOf(this.#isUnanchored ? [] : [this.#program.start]));
    for (let at = from; ;) {
      const conditions = conditionsAt === undefined ? 0 : conditionsAt(at);
      const settled =
        (conditions === 0 ? state.plain : state.settled.get(conditions)) ??
        this.#computeClosure(state, conditions);
      if ((settled.isDone && visit(at)) || at === to || settled.isDead) {
        spend(1 + Math.abs(at - from) / CHARACTERS_PER_STEP);
        return at;
      }
      let code = text.charCodeAt(isForward ? at++ : --at);
      let letter = code < 128 ? (ascii[code] ?? -1) : -1;
      if (letter < 0) {
        if (isForward && (code & 0xfc00) === 0xd800) code = text.codePointAt(at++ - 1) ?? 0;
        else if (!isForward && (code & 0xfc00) === 0xdc00) code = text.codePointAt(--at) ?? 0;
        letter = alphabet.letterOf(code);
      }
      state = settled.next[letter] ?? this.#step(settled, letter);
    }
  }

  #stateOf(entries: readonly number[]): State {
    const all =
      this.#isUnanchored && !entries.includes(this.#program.start)
        ? [...entries, this.#program.start]
        : entries;
    const sorted = [...all].sort((a, b) => a - b);
    const key = sorted.join();
    let state = this.#states.get(key);
    if (state === undefined) {
      if (this.#states.size >= STATES_MAX.value || this.#entryCount > ENTRIES_MAX.value)
        this.#clearStates();
      this.#entryCount += sorted.length;
      newWeight += 4 + (sorted.length >> 2);
      state = { entries: sorted, settled: new Map(), plain: undefined };
      this.#states.set(key, state);
    }
    return state;
  }

  #clearStates(): void {
    this.#states.clear();
    this.#entryCount = 0;
    // All states are reachable from the start state, so it must be dropped too to free them.
    this.#start = undefined;
  }

  #computeClosure(state: State, conditions: number): EpsilonClosure {
    const { code } = this.#program;
    const seen = new Set<number>();
    const takes: number[] = [];
    const waiting = [...state.entries];
    let isDone = false;
    for (let at = waiting.pop(); at !== undefined; at = waiting.pop()) {
      if (seen.has(at)) continue;
      seen.add(at);
      const instruction = code[at];
      if (instruction?.op === 'take') takes.push(at);
      else if (instruction?.op === 'fork') waiting.push(...instruction.next);
      else if (instruction?.op === 'when') {
        if ((conditions & (1 << instruction.condition)) !== 0) waiting.push(instruction.next);
      } else isDone = true;
    }
    spend(2 * seen.size);
    const isDead = takes.length === 0 && !this.#isUnanchored;
    const settled: EpsilonClosure = { isDone, isDead, takes, next: [] };
    state.settled.set(conditions, settled);
    if (conditions === 0) state.plain = settled;
    return settled;
  }

  #step(settled: EpsilonClosure, letter: number): State {
    spend(settled.takes.length);
    const entries = new Set<number>();
    for (const at of settled.takes) {
      const instruction = this.#program.code[at];
      if (instruction?.op === 'take' && this.#alphabet.has(instruction.set, letter))
        entries.add(instruction.next);
    }
    const state = this.#stateOf([...entries]);
    settled.next[letter] = state;
    return state;
  }
}
