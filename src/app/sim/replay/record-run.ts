/**
 * Records a simulator seed as a replay. The seed has already been run once, so the times of its faults and of its end
 * are known. It is run again deterministically while cluster snapshots are taken: evenly over the run, more often after
 * faults, and at shrinking intervals before a violation. A violation ends the replay.
 */
import { must } from '../../../../base/assert.ts';
import type { Rule } from '../../../../base/sim-hooks/mutant.ts';
import { nameOf } from '../../check/anomaly.ts';
import type { Transaction } from '../../check/history.ts';
import { packReplay } from '../../console/packed-replay.ts';
import type { StateTable, Replay, ReplayStep } from '../../console/replay.ts';
import type { EmbeddedCluster } from '../cluster.ts';
import { withBroken } from '../mutants.ts';
import { TICKS_PER_MS } from '../recorder.ts';
import type { RunWatcher, SimulationOptions, SimulationReport } from '../simulation.ts';
import { simulate } from '../simulation.ts';
import { ClusterSnapshotter } from './cluster-snapshotter.ts';
import { changesBetween } from './changes.ts';
import { Transcript, shortened } from './transcript.ts';

const EVEN_STEPS = 100;
/** Maximum number of fault log lines that become replay steps. The latest lines are kept. */
const FAULTS_MAX = 60;
const AFTER_FAULT_MS = [100, 500, 1100, 1700];
const BEFORE_VIOLATION_MS = [
  2000, 1500, 1000, 700, 500, 350, 250, 150, 100, 60, 30, 15, 8, 4, 2, 1,
];
/** Maximum number of an anomaly's transactions that the replay follows. */
const SUSPECTS_MAX = 8;
/** Maximum number of ranges that a replay step records. */
const RANGES_MAX = 32;
const CHOSEN_MAX = 3;
/** A step shows the messages sent within this time before it. */
const MESSAGE_MS = 20;
/** Size limit of the packed replay. A larger replay is thinned by dropping unmarked steps. */
const BYTES_MAX = 3_000_000;

interface Recording {
  readonly replay: Replay;
  /** Report of the second, recorded run. */
  readonly report: SimulationReport;
}

/**
 * Runs a seed again and records it. `options` and `broken` must be those that produced `first`, but with fresh workload
 * instances.
 */
export async function recordRun(
  options: SimulationOptions,
  first: SimulationReport,
  broken?: Rule,
): Promise<Recording> {
  const made: { recorder?: RunRecorder } = {};
  const report = await withBroken(broken, () =>
    simulate({
      ...options,
      onStory: (_line, what) => made.recorder?.onStory(what),
      watcher: (cluster) => (made.recorder = new RunRecorder(cluster, first)),
    }),
  );
  const { seed, failure, setting } = report;
  const recorder = must(made.recorder);
  const steps = recorder.finish(failure);
  const replay = {
    title: `Seed ${seed}: ${failure === undefined ? 'all checks passed' : 'a check failed'}`,
    about: [
      'This run simulates complete nodes, clients and faults in virtual time. The replay has more steps just ' +
        'after a fault and just before a violation.',
      // Remove the node settings, which are a long JSON object.
      `Configuration: ${setting.replace(/ \{.*\};/, '')}.`,
      ...(broken === undefined ? [] : [`Protocol rule ${broken} is disabled on purpose.`]),
    ],
    violation: first.suspects.length === 0 ? failure : `${failure ?? ''}Times are in microseconds.`,
    chosen: rangesToShow(steps, `${failure ?? ''} ${recorder.blamed}`),
    steps,
  };
  return { replay: thinned(replay), report };
}

interface Suspect {
  readonly txn: Transaction;
  who: string;
  state: 'not started' | 'in progress' | 'ended';
}

class RunRecorder implements RunWatcher {
  /**
   * Text of the last read by the client that received the last answer before the violation. Used to choose the ranges
   * to show.
   */
  blamed = '';
  readonly #steps: ReplayStep[] = [];
  readonly #cluster: EmbeddedCluster;
  readonly #snapshotter: ClusterSnapshotter;
  readonly #transcript: Transcript;
  readonly #suspects: readonly Suspect[];
  /** Times at which cluster snapshots are due, in descending order. */
  readonly #dueAtMs: number[];
  /** Steps produced by the current simulator event. They are recorded when the event has finished. */
  #pendingSteps: Pick<ReplayStep, 'caption' | 'mark'>[] = [];
  #linesToSkip: number;
  /** A suspect transaction that has just begun. The next statement sent is its first, and identifies its client. */
  #beginning: Suspect | undefined;
  #hasBegun = false;
  #isOver = false;

  constructor(cluster: EmbeddedCluster, first: SimulationReport) {
    this.#cluster = cluster;
    this.#snapshotter = new ClusterSnapshotter(cluster);
    this.#transcript = new Transcript(cluster);
    const suspects = first.suspects.slice(0, SUSPECTS_MAX);
    this.#suspects = suspects.map((txn) => ({ txn, who: '', state: 'not started' }));
    const { dueAtMs, linesToSkip } = planOf(first, suspects);
    this.#dueAtMs = dueAtMs.sort((a, b) => b - a);
    this.#linesToSkip = linesToSkip;
    cluster.world.onBetweenEvents = () => this.#onRest();
    this.#transcript.onAsked = ({ client }) => {
      if (!this.#hasBegun)
        this.#pendingSteps.push({
          caption: 'The cluster is up. The workloads create their tables.',
        });
      this.#hasBegun = true;
      if (this.#beginning !== undefined)
        this.#begin(this.#beginning, this.#transcript.labelOf(client));
    };
  }

  onStory(what: string): void {
    if (this.#linesToSkip-- > 0) return;
    this.#pendingSteps.push({
      caption: `${what.charAt(0).toUpperCase()}${what.slice(1)}.`,
      mark: 'fault',
    });
    // A fault is reported just before it is injected, and may be over before the next event. Take the snapshot in a
    // microtask to capture it.
    void Promise.resolve().then(() => this.#onRest());
  }

  onTransaction(process: number, isBeginning: boolean): void {
    const suspect = this.#suspects.find(({ txn }) => txn.process === process);
    if (suspect === undefined) return;
    if (isBeginning) {
      this.#beginning = suspect;
      return;
    }
    suspect.state = 'ended';
    const { txn, who } = suspect;
    const caption = `${nameOf(txn)} (${who}) ends: ${describeOutcome(txn)}.`;
    if (this.#suspects.some(({ state }) => state !== 'ended')) {
      this.#pendingSteps.push({ caption, mark: 'evidence' });
      return;
    }
    this.#end(`${caption} No strictly serializable order explains these transactions.`);
  }

  #begin(suspect: Suspect, who: string): void {
    this.#beginning = undefined;
    suspect.who = who;
    suspect.state = 'in progress';
    const caption = `${nameOf(suspect.txn)} (${who}) begins: ${describeOps(suspect.txn, false)}.`;
    this.#pendingSteps.push({ caption, mark: 'evidence' });
  }

  onFailure(message: string): void {
    const { answered } = this.#transcript;
    // A workload fails right after an answer, but a checker fails on a timer. Mention the last read only in the first
    // case.
    const read = answered?.atMs === this.#nowMs ? answered.read : undefined;
    const sentences = [`A check failed: ${shortened(message.split('\n')[0] ?? '')}.`];
    if (read !== undefined) {
      sentences.push(
        `The last read by ${this.#transcript.labelOf(read.client)} returned ${read.answer ?? ''}.`,
      );
    }
    this.#end(sentences.join(' '));
  }

  finish(failure: string | undefined): readonly ReplayStep[] {
    if (failure !== undefined) this.onFailure(failure);
    else this.#take({ caption: 'All faults have ended, and all checks passed.' });
    return this.#steps;
  }

  get #nowMs(): number {
    return this.#cluster.world.nowMs;
  }

  #end(caption: string): void {
    if (this.#isOver) return;
    this.#recordPendingSteps();
    this.#take({ caption, mark: 'violation' });
    this.blamed = this.#transcript.answered?.read?.text ?? '';
    this.#isOver = true;
  }

  #onRest(): void {
    if (this.#isOver || !this.#hasBegun) return;
    const isDue = (): boolean => (this.#dueAtMs.at(-1) ?? Infinity) <= this.#nowMs;
    if (this.#pendingSteps.length > 0) this.#recordPendingSteps();
    else if (isDue()) this.#take();
    while (isDue()) this.#dueAtMs.pop();
  }

  #recordPendingSteps(): void {
    for (const event of this.#pendingSteps) this.#take(event);
    this.#pendingSteps = [];
  }

  /** Records a step. Without `event`, the step describes what has changed since the previous step. */
  #take(event?: Pick<ReplayStep, 'caption' | 'mark'>): void {
    const ranges = this.#cluster.alive().flatMap(({ node }) => node?.store.inKeyOrder() ?? []);
    const before = this.#steps.at(-1)?.picture;
    const known =
      ranges.length > 0 ? ranges.map(({ rangeId }) => rangeId) : before?.ranges.map(({ id }) => id);
    const look = [...new Set(known)].slice(0, RANGES_MAX);
    const taken = this.#snapshotter.take(look, MESSAGE_MS);
    const snapshot = { ...taken, ranges: taken.ranges.filter(({ id }) => look.includes(id)) };
    const boards = [this.#transcript.board()];
    if (this.#suspects.length > 0) boards.unshift(suspectsBoard(this.#suspects));
    this.#steps.push({
      caption: event?.caption ?? changesBetween(before ?? snapshot, snapshot),
      mark: event?.mark,
      atMs: snapshot.atMs,
      picture: snapshot,
      boards,
    });
  }
}

function planOf(
  { story, virtualMs, failure, failedAtMs }: SimulationReport,
  suspects: readonly Transaction[],
): { dueAtMs: number[]; linesToSkip: number } {
  const moments = suspects
    .flatMap(({ invokedAt, completedAt }) => [invokedAt, completedAt])
    .filter(Number.isFinite)
    .map((ticks) => ticks / TICKS_PER_MS);
  const endMs = moments.length > 0 ? Math.max(...moments) : (failedAtMs ?? virtualMs);
  // Each fault log line begins with its time in seconds.
  const faultsAtMs = story.map((line) => 1000 * parseFloat(line)).filter((atMs) => atMs <= endMs);
  const dueAtMs = [
    ...Array.from({ length: EVEN_STEPS }, (_, i) => (i * endMs) / EVEN_STEPS),
    ...faultsAtMs.slice(-FAULTS_MAX).flatMap((atMs) => AFTER_FAULT_MS.map((ms) => atMs + ms)),
    ...(failure === undefined ? [] : BEFORE_VIOLATION_MS.map((ms) => endMs - ms)),
  ];
  return { dueAtMs, linesToSkip: faultsAtMs.length - FAULTS_MAX };
}

function suspectsBoard(suspects: readonly Suspect[]): StateTable {
  const seconds = (ticks: number): string =>
    Number.isFinite(ticks) ? `${(ticks / TICKS_PER_MS / 1000).toFixed(4)} s` : '';
  const rows = suspects.map(({ txn, who, state }) => [
    nameOf(txn),
    who,
    state === 'not started' ? '' : seconds(txn.invokedAt),
    state === 'ended' ? seconds(txn.completedAt) : '',
    state === 'ended' ? describeOutcome(txn) : state,
  ]);
  const columns = ['Transaction', 'Client', 'Start', 'End', 'Outcome'];
  return { title: 'Transactions in the anomaly', columns, rows };
}

const OUTCOMES = { ok: 'committed', fail: 'aborted', info: 'outcome unknown' };

function describeOutcome(txn: Transaction): string {
  return `${describeOps(txn, txn.outcome === 'ok')}; ${OUTCOMES[txn.outcome]}`;
}

function describeOps({ ops }: Transaction, hasRead: boolean): string {
  const words = ops.map(([kind, key, value]) => {
    if (kind !== 'r') return `${kind === 'w' ? 'write' : kind} ${value} to ${key}`;
    return hasRead ? `read ${key} = ${JSON.stringify(value)}` : `read ${key}`;
  });
  return shortened(words.join(', '));
}

/** Chooses the ranges that the violation mentions by id or table name, or else the ranges with the most log entries. */
function rangesToShow(steps: readonly ReplayStep[], violation: string): readonly number[] {
  const words = ` ${violation.replace(/\W+/g, ' ')} `;
  const ranges = [...must(steps.at(-1)).picture.ranges].sort((a, b) => b.lastIndex - a.lastIndex);
  const named = ranges.filter(({ id, name }) =>
    [` range ${id} `, ` ${name} `].some((word) => words.includes(word)),
  );
  return (named.length > 0 ? named : ranges).slice(0, CHOSEN_MAX).map(({ id }) => id);
}

/** Repeatedly drops every second unmarked step until the replay fits in `bytesMax` or no such step is left. */
export function thinned(replay: Replay, bytesMax = BYTES_MAX): Replay {
  if (Buffer.byteLength(JSON.stringify(packReplay(replay))) <= bytesMax) return replay;
  const { steps } = replay;
  const isKept = ({ mark }: ReplayStep, i: number): boolean =>
    mark !== undefined || i === 0 || i === steps.length - 1;
  const spare = steps.filter((step, i) => !isKept(step, i));
  if (spare.length === 0) return replay;
  const dropped = new Set(spare.filter((_, i) => i % 2 === 0));
  return thinned({ ...replay, steps: steps.filter((step) => !dropped.has(step)) }, bytesMax);
}
