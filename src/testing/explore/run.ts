/**
 * One `explore` run. It runs the scenario's clients on a fresh cluster, first step by step as the plan specifies, and
 * then to completion.
 */
import { clearWorkCaches } from '../../../base/work-budget.ts';
import { must } from '../../../base/assert.ts';
import type { Image } from '../cluster-runtime.ts';
import { ClusterRuntime } from '../cluster-runtime.ts';
import type { Scenario } from '../types.ts';
import { Actor } from './actor.ts';
import type { Fault, Plan, Step } from './plan.ts';
import { ANSWER_WAIT_MS, randomOf } from './plan.ts';
import type { HistoryEvent } from './history.ts';

/** The initial state shared by all runs. */
export interface Start {
  readonly image: Image;
  readonly wallMs: number;
  readonly dateOffsetMs: number;
}

const DELAY_MIN_MS = 0.1;
const DELAY_MAX_MS = 0.6;
/** How long a step waits for its busy client when no other client is ready. */
const STEP_MAX_MS = 3000;
/**
 * How long to wait for any answer, after all faults are healed, before declaring the clients stuck. The first wait lets
 * the nodes recover. The second skips ahead to cover timeouts and `pg_sleep`.
 */
const SILENCES_MS = [10_000, 3_600_000];
/** The plan ends early after this many consecutive steps that leave no client ready to send. */
const IDLE_STEPS_MAX = 5;
const STATEMENTS_MAX = 1000;
/**
 * Statements that one client may send in a row before the next gets a turn. The first client may be polling for
 * something that the next one must do.
 */
const STREAK_MAX = 50;

export class Run {
  readonly history: HistoryEvent[] = [];
  readonly room: ClusterRuntime;
  readonly actors: readonly Actor[];
  readonly #plan: Plan;
  #isPartitioned = false;

  constructor({ image, wallMs, dateOffsetMs }: Start, plan: Plan) {
    this.#plan = plan;
    this.room = new ClusterRuntime(image, {
      pace: 'virtual',
      wallMs,
      dateOffsetMs,
      random: randomOf(plan.seed, 1),
    });
    this.actors = plan.clients.map((client) => new Actor(this.room, this.history, client));
  }

  /**
   * Plays the run. `next` receives the names of the unfinished clients and returns the next step. Clients that are
   * still unfinished on return are stuck.
   */
  async play(
    clients: Scenario['clients'],
    next: (names: readonly string[]) => Step | undefined,
  ): Promise<void> {
    const { timeline, network } = this.room;
    const random = randomOf(this.#plan.seed, 2);
    // Cached work counts no steps, so it would change where a statement yields.
    clearWorkCaches();
    await this.room.open();
    for (const actor of this.actors) await actor.start((db) => must(clients[actor.name])(db));
    timeline.pace = 'driven';
    network.delayMs = () => DELAY_MIN_MS + random.next() * (DELAY_MAX_MS - DELAY_MIN_MS);
    await this.#pass(0);
    for (let idleSteps = 0; this.#unfinished().length > 0 && idleSteps < IDLE_STEPS_MAX;) {
      const step = next(this.#unfinished().map(({ name }) => name));
      if (step === undefined) break;
      await this.#take(step);
      idleSteps = this.actors.some(({ isReady }) => isReady) ? 0 : idleSteps + 1;
    }
    await this.#healAll();
    await this.#finish();
    network.delayMs = undefined;
    timeline.pace = 'virtual';
  }

  #unfinished(): Actor[] {
    return this.actors.filter(({ isOver }) => !isOver);
  }

  async #pass(ms: number, isDone?: () => boolean): Promise<void> {
    await this.room.timeline.advance(ms, isDone);
    if (this.room.failure !== undefined) throw this.room.failure;
    for (const actor of this.actors) await actor.think();
  }

  async #take(step: Step): Promise<void> {
    if (step.kind !== 'send') {
      this.#inflict(step);
      await this.#pass(step.waitMs);
      return;
    }
    const actor = this.#unfinished().find(({ name }) => name === step.client);
    if (actor?.isBusy === true) {
      const isAlone = !this.actors.some(({ isReady }) => isReady);
      await this.#pass(isAlone ? STEP_MAX_MS : ANSWER_WAIT_MS, () => !actor.isBusy);
    }
    if (actor?.isReady === true) await this.#send(actor, step.waitMs, step.entries);
  }

  async #send(actor: Actor, waitMs: number, entries = 0): Promise<void> {
    const { room } = this;
    const awaited = room.proposedEntries() + entries;
    const isAnswered = actor.send();
    if (entries > 0)
      await room.timeline.advance(
        ANSWER_WAIT_MS,
        () => isAnswered() || room.proposedEntries() >= awaited,
      );
    await this.#pass(waitMs, isAnswered);
  }

  /** Applies a fault and records it. Faults that would change nothing, which occur in shrunk plans, are skipped. */
  #inflict(fault: Fault): void {
    const { room } = this;
    if (fault.kind === 'heal' && !this.#isPartitioned) return;
    if ('node' in fault && room.isUp(fault.node) === (fault.kind === 'restart')) return;
    this.history.push(fault);
    if ('node' in fault) {
      if (fault.kind === 'crash') room.crash(fault.node);
      else room.start(fault.node);
      return;
    }
    this.#isPartitioned = fault.kind === 'partition';
    room.network.partition(fault.kind === 'partition' ? [fault.apart] : []);
  }

  async #healAll(): Promise<void> {
    // Let clients notice lost connections before the faults are healed.
    await this.#pass(0);
    this.#inflict({ kind: 'heal' });
    for (const node of this.room.nodes) this.#inflict({ kind: 'restart', node });
    await this.room.settle();
    await this.#pass(0);
  }

  async #finish(): Promise<void> {
    for (let count = 0; count < STATEMENTS_MAX && this.#unfinished().length > 0; count++) {
      const ready = this.actors.filter(({ isReady }) => isReady);
      const actor = ready[Math.floor(count / STREAK_MAX) % ready.length];
      if (actor !== undefined) {
        await this.#send(actor, ANSWER_WAIT_MS);
        continue;
      }
      for (const each of this.actors) await each.thinkWhileBlocked();
      if (this.actors.some(({ isReady }) => isReady)) continue;
      const before = this.history.length;
      const isAnswered = (): boolean => this.history.length > before;
      for (const ms of SILENCES_MS) if (!isAnswered()) await this.#pass(ms, isAnswered);
      if (!isAnswered()) return;
    }
  }
}
