/**
 * The plan that fully determines an `explore` run: each client's node, the order of the statements, and the faults
 * between them.
 */
import { must } from '../../../base/assert.ts';
import type { Random } from '../../../base/env/env.ts';
import { seededRandom } from '../../app/sim/world.ts';

export type Fault =
  | { readonly kind: 'crash' | 'restart'; readonly node: number }
  | { readonly kind: 'partition'; readonly apart: readonly number[] }
  | { readonly kind: 'heal' };

interface Send {
  readonly kind: 'send';
  readonly client: string;
  /** The step's delay then begins when this many log entries have been proposed, so that a fault can hit a commit. */
  readonly entries?: number;
}

/** `waitMs` is the delay before the next step. A `send` step ends earlier if its statement is answered. */
export type Step = (Fault | Send) & {
  readonly waitMs: number;
};

export interface Plan {
  /** Seeds the nodes' own randomness and the message delays. */
  readonly seed: number;
  readonly clients: readonly { readonly name: string; readonly node: number }[];
  /** After the last step, all faults are healed and the clients finish one statement at a time. */
  readonly steps: readonly Step[];
}

/** Normal wait for an answer. A statement that takes longer is assumed to be blocked. */
export const ANSWER_WAIT_MS = 50;
/**
 * Maximum delay after a statement that is meant to overlap the next step. It is about the duration of one statement.
 */
const OVERLAP_WAIT_MAX_MS = 1.5;
/** A statement's commit can follow an entry of its own, such as a sequence's reserve. */
const AWAITED_ENTRIES_MAX = 2;
/** Wait after a fault that is long enough for an election. */
const AFTERMATH_MS = 2500;
const STEPS_MAX = 300;
const FAULTS_MAX = 4;
const FAULT_RATES = [0, 0.2, 0.9];

/**
 * Returns a random source for a seed and stream number. Both are hashed, so that adjacent seeds give unrelated
 * sequences.
 */
export function randomOf(seed: number, stream: number): Random {
  const mixed = Math.imul(seed ^ (seed >>> 15), 0x9e3779b1) + Math.imul(stream + 1, 0x85ebca6b);
  return seededRandom(Math.imul(mixed ^ (mixed >>> 16), 0xc2b2ae35));
}

/**
 * Generates a random plan step by step during the run, because the number of statements of each client is not known in
 * advance.
 */
export class PlanGenerator implements Plan {
  readonly seed: number;
  readonly clients: Plan['clients'];
  readonly steps: Step[] = [];
  readonly #random: Random;
  readonly #size: number;
  readonly #faultRate: number;
  readonly #overlapRate: number;
  #faultsLeft = FAULTS_MAX;
  /**
   * The step that ends the active fault. Only one fault is active at a time, so a cluster of three or more nodes keeps
   * a majority.
   */
  #remedy: Fault | undefined;

  constructor(seed: number, names: readonly string[], size: number, hasFaults: boolean) {
    this.seed = seed;
    this.#random = randomOf(seed, 0);
    this.#size = size;
    this.clients = names.map((name) => ({ name, node: this.#random.int(1, size) }));
    this.#faultRate = hasFaults ? this.#oneOf(FAULT_RATES) : 0;
    this.#overlapRate = this.#faultRate > 0 ? 0.7 : this.#oneOf([0, 0.5]);
  }

  /**
   * Generates the next step, or returns undefined at the step limit. `names` lists the clients that have not finished.
   */
  draw(names: readonly string[]): Step | undefined {
    if (this.steps.length >= STEPS_MAX) return undefined;
    const random = this.#random;
    const last = this.steps.at(-1);
    // Faults are most revealing while a statement is in flight, so they are twice as likely then.
    const waitingClient =
      last?.kind === 'send' && last.waitMs < ANSWER_WAIT_MS ? last.client : undefined;
    const rate = this.#faultRate * (waitingClient === undefined ? 0.5 : 1);
    const isFault = this.#faultsLeft > 0 && random.next() < rate;
    const waitMs =
      random.next() < this.#overlapRate ? random.next() * OVERLAP_WAIT_MAX_MS : ANSWER_WAIT_MS;
    const step: Step = isFault
      ? { ...this.#fault(waitingClient), waitMs: this.#oneOf([0, AFTERMATH_MS]) }
      : {
          kind: 'send',
          client: this.#oneOf(names),
          waitMs,
          entries: this.#faultRate > 0 ? random.int(0, AWAITED_ENTRIES_MAX) : 0,
        };
    this.steps.push(step);
    return step;
  }

  /**
   * Ends the active fault, or else chooses a new one. Half of the new faults target the node of `client`, if one is
   * given.
   */
  #fault(client: string | undefined): Fault {
    const remedy = this.#remedy;
    this.#remedy = undefined;
    if (remedy !== undefined) return remedy;
    this.#faultsLeft--;
    const any = this.#random.int(1, this.#size);
    const node = this.#oneOf([any, this.clients.find(({ name }) => name === client)?.node ?? any]);
    if (this.#size === 1 || this.#random.next() < 0.6) {
      this.#remedy = { kind: 'restart', node };
      return { kind: 'crash', node };
    }
    this.#remedy = { kind: 'heal' };
    const length = this.#random.int(1, Math.max(1, Math.floor((this.#size - 1) / 2)));
    const apart = Array.from({ length }, (_, i) => ((node - 1 + i) % this.#size) + 1);
    return { kind: 'partition', apart };
  }

  #oneOf<T>(choices: readonly T[]): T {
    return must(choices[this.#random.int(0, choices.length - 1)]);
  }
}
