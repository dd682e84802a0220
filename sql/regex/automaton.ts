/**
 * Runs a program over a text: all ways to match are followed at once, so that the time is linear in the text whatever
 * the pattern. Sets of instructions that were met before are states of a deterministic automaton, made as they are met.
 */
import type { Alphabet } from './char-set.ts';
import type { Direction, Program } from './program.ts';
import { spend } from '../../src/base/work-budget.ts';

/** A text, and which conditions hold where in it. */
export interface Subject {
  readonly text: string;
  /** As bits; undefined: no pattern asks for any. */
  readonly conditionsAt: ((at: number) => number) | undefined;
}

/** Between two characters, before it is known which conditions hold there. */
interface State {
  readonly entries: readonly number[];
  /** By conditions. */
  readonly settled: Map<number, Settled>;
  /** Where none are asked for. */
  plain: Settled | undefined;
}

interface Settled {
  readonly isDone: boolean;
  /** No match can come any more. */
  readonly isDead: boolean;
  /** Instructions that take a character. */
  readonly takes: readonly number[];
  /** By letter of the alphabet. */
  readonly next: (State | undefined)[];
}

/** With more states than this all are forgotten, and made again as they are met. */
const STATES_MAX = 2000;
/** The same for the instructions that all states list. */
const ENTRIES_MAX = 200_000;
/** A scan reads so many characters in the time of one step of the work budget. */
const CHARACTERS_PER_STEP = 8;

let newWeight = 0;

/** How much all automata have grown since the last call, in units of some 100 bytes. */
export function takeAutomatonWeight(): number {
  const weight = newWeight;
  newWeight = 0;
  return weight;
}

export class Automaton {
  readonly #program: Program;
  readonly #alphabet: Alphabet;
  readonly #direction: Direction;
  readonly #isFloating: boolean;
  readonly #states = new Map<string, State>();
  #start: State | undefined;
  #entryCount = 0;

  /** `isFloating`: a match may begin anywhere, not only where the scan does. */
  constructor(program: Program, alphabet: Alphabet, direction: Direction, isFloating: boolean) {
    newWeight += program.code.length;
    this.#program = program;
    this.#alphabet = alphabet;
    this.#direction = direction;
    this.#isFloating = isFloating;
  }

  /**
   * Reads from `from` to `to`, and calls `visit` where a match ends, until that answers true or no match can come any
   * more. Returns where it stopped.
   */
  scan(subject: Subject, from: number, to: number, visit: (at: number) => boolean): number {
    const { text, conditionsAt } = subject;
    const alphabet = this.#alphabet;
    const { ascii } = alphabet;
    const isForward = this.#direction === 'forward';
    let state = (this.#start ??= this.#stateOf(this.#isFloating ? [] : [this.#program.start]));
    for (let at = from; ;) {
      const conditions = conditionsAt === undefined ? 0 : conditionsAt(at);
      const settled =
        (conditions === 0 ? state.plain : state.settled.get(conditions)) ??
        this.#settle(state, conditions);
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
      this.#isFloating && !entries.includes(this.#program.start)
        ? [...entries, this.#program.start]
        : entries;
    const sorted = [...all].sort((a, b) => a - b);
    const key = sorted.join();
    let state = this.#states.get(key);
    if (state === undefined) {
      if (this.#states.size >= STATES_MAX || this.#entryCount > ENTRIES_MAX) this.#forgetStates();
      this.#entryCount += sorted.length;
      newWeight += 4 + (sorted.length >> 2);
      state = { entries: sorted, settled: new Map(), plain: undefined };
      this.#states.set(key, state);
    }
    return state;
  }

  #forgetStates(): void {
    this.#states.clear();
    this.#entryCount = 0;
    // All states can be reached from the first.
    this.#start = undefined;
  }

  #settle(state: State, conditions: number): Settled {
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
    const isDead = takes.length === 0 && !this.#isFloating;
    const settled: Settled = { isDone, isDead, takes, next: [] };
    state.settled.set(conditions, settled);
    if (conditions === 0) state.plain = settled;
    return settled;
  }

  #step(settled: Settled, letter: number): State {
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
