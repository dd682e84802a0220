/**
 * The clock of one test cluster, and the event loop that runs its nodes' timers and deferred tasks. Timers run in order
 * and all nodes see the same time, however late the real machine gets to them. A test that blocks the process or stops
 * at a breakpoint therefore does not look like a node failure. While no caller waits for the cluster, it has no real
 * timer and uses no CPU. It catches up on the missed time when it is next used.
 *
 * Most of a long interval is skipped in a "leap". The wall clock jumps, and pending timers move closer by the same
 * amount. The monotonic clock does not move, so no lease expires and no node is considered dead.
 *
 * There are three paces:
 * - `real` follows the machine's time.
 * - `virtual` stands still, and jumps from timer to timer while a statement waits.
 * - `driven` moves only on request, so a run depends only on the requests made.
 */
import type { Clock, Timer } from '../../base/env/env.ts';
import { RealTimer, realMs, yieldToEventLoop } from './real-time.ts';

export type Pace = 'real' | 'virtual' | 'driven';

type Task = () => void;

interface Alarm {
  atMs: number;
  readonly number: number;
  readonly task: Task;
}

/** A pending request, from `advance` or `settle`, to fast-forward time. */
interface FastForward {
  untilMs: number;
  readonly isDone: () => boolean;
  readonly movesWall: boolean;
  readonly resolve: () => void;
}

/**
 * Time charged for each event-loop iteration when time does not follow the real clock. It lets a task that polls by
 * deferring reach its deadline.
 */
const ITERATION_MS = 0.001;
/**
 * Maximum real time by which the clock advances in one event-loop iteration. The excess is caught up later, so that no
 * node sees a pause.
 */
const FLOW_MAX_MS = 50;
/**
 * Work charged for each check of a time slice when time does not follow the real clock. Long statements then yield, and
 * do so at the same points in every run.
 */
const CHECK_MS = 1 / 16;
/** Time advances when no work is pending, or after this many busy event-loop iterations. */
const BUSY_ITERATIONS_MAX = 256;
/**
 * Part of a long interval that is simulated timer by timer instead of being skipped. It exceeds the timeouts between
 * nodes.
 */
const WALK_MS = 10_000;
/** A leap never brings a timer closer than this, so that Raft ticks keep their spacing. */
const LEAP_MARGIN_MS = 100;

export class Timeline {
  readonly clock: Clock;
  pace: Pace;
  readonly #onError: (error: unknown) => void;
  #nowMs = 0;
  /** Wall clock minus monotonic clock. */
  #wallOffsetMs: number;
  /**
   * Pending timers in reverse firing order, so the next one is last. Timers due at the same time fire in the order they
   * were set.
   */
  #alarms: Alarm[] = [];
  #alarmCount = 0;
  /**
   * Timers numbered below this were set before the current wait began, and only they limit a leap. Later timers are
   * mostly periodic.
   */
  #earlierAlarmCount: number | undefined;
  readonly #arrivals: Task[] = [];
  readonly #tasks: Task[] = [];
  readonly #lastTasks: Task[] = [];
  /** Tasks from outside the nodes. They run only after the cluster has caught up with real time. */
  readonly #inbox: Task[] = [];
  /** Monotonic time at which the inbox was last processed. */
  #lastInputMs = 0;
  #fastForwards: FastForward[] = [];
  /** Real time that has passed but has not yet been simulated. */
  #owedMs = 0;
  #accountedRealMs = realMs();
  #isFlowing = false;
  #isRunning = false;
  #isStopped = false;
  /** The real timer for the next alarm. It stays set while the loop runs, because that alarm rarely changes. */
  #sleep: { readonly untilMs: number; readonly timer: RealTimer } | undefined;
  #waitingCount = 0;
  #socketCount = 0;

  constructor(pace: Pace, wallMs: number, onError: (error: unknown) => void) {
    this.pace = pace;
    this.#wallOffsetMs = wallMs;
    this.#onError = onError;
    const monotonicMs = (): number =>
      this.#isFlowing
        ? this.#nowMs + Math.min(realMs() - this.#accountedRealMs, FLOW_MAX_MS)
        : this.#nowMs;
    const wall = (): number => monotonicMs() + this.#wallOffsetMs;
    // The wall clock is the true time here, so neither a leap nor `settle` may count as a clock correction.
    const suspendedMs = (): number => this.#wallOffsetMs;
    let [countedMs, measuredMs] = [0, 0];
    const workMs = (): number => {
      if (this.#followsReal) measuredMs = realMs();
      else countedMs += CHECK_MS;
      return countedMs + measuredMs;
    };
    this.clock = { monotonicMs, bootMs: monotonicMs, wallMs: wall, suspendedMs, workMs };
  }

  /** The wall clock time, including real time that has not yet been simulated. */
  get wallMs(): number {
    const sinceMs = this.#followsReal ? realMs() - this.#accountedRealMs : 0;
    return this.#nowMs + this.#owedMs + sinceMs + this.#wallOffsetMs;
  }

  after(delayMs: number, task: Task): Timer {
    const atMs = this.clock.monotonicMs() + Math.max(0, delayMs);
    const alarm = { atMs, number: this.#alarmCount++, task };
    this.#alarms.splice(this.#placeOf(atMs), 0, alarm);
    const cancel = (): void => {
      const at = this.#alarms.indexOf(alarm, this.#placeOf(alarm.atMs));
      if (at >= 0) this.#alarms.splice(at, 1);
    };
    return { cancel };
  }

  /** Queues the arrival of data from another node. It runs in the input phase of the next iteration. */
  deliver(task: Task): void {
    this.#arrivals.push(task);
    this.#wake();
  }

  defer(task: Task): void {
    this.#tasks.push(task);
    this.#wake();
  }

  deferLast(task: Task): void {
    this.#lastTasks.push(task);
    this.#wake();
  }

  /** Queues a task from outside the nodes, such as the arrival of client data. */
  enter(task: Task): void {
    this.#inbox.push(task);
    this.#wake();
  }

  /** Keeps time advancing, and the process alive, until `answer` settles. */
  async waitFor<T>(answer: Promise<T>): Promise<T> {
    this.#waitingCount++;
    this.#wake();
    try {
      return await answer;
    } finally {
      this.#waitingCount--;
    }
  }

  /**
   * Records that a driver has connected (1) or disconnected (-1). Time follows the real clock while a driver is
   * connected, because it is unknown when the driver waits.
   */
  countSocket(change: 1 | -1): void {
    this.#accountRealTime();
    this.#socketCount += change;
    this.#wake();
  }

  /** Fast-forwards time by `ms`, or until `isDone` returns true. */
  advance(ms: number, isDone: () => boolean = () => false): Promise<void> {
    return this.#fastForward(ms, isDone, true);
  }

  /** Lets the nodes run for up to `maxMs`, or until `isDone` returns true, without advancing the wall clock. */
  settle(maxMs: number, isDone: () => boolean): Promise<void> {
    return this.#fastForward(maxMs, isDone, false);
  }

  /** Stops the timeline permanently, and resolves all pending `advance` and `settle` calls. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelSleep();
    for (const { resolve } of this.#fastForwards) resolve();
    this.#fastForwards = [];
    this.#alarms = [];
  }

  #fastForward(ms: number, isDone: () => boolean, movesWall: boolean): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    this.#accountRealTime();
    const untilMs = this.#nowMs + this.#owedMs + ms;
    this.#earlierAlarmCount = undefined;
    return new Promise((resolve) => {
      this.#fastForwards.push({ untilMs, isDone, movesWall, resolve });
      this.#wake();
    });
  }

  get #followsReal(): boolean {
    return this.pace === 'real' || this.#socketCount > 0;
  }

  /** Accounts for the real time that has passed since the last call. */
  #accountRealTime(): void {
    const now = realMs();
    const passedMs = this.#followsReal ? now - this.#accountedRealMs : 0;
    const flownMs = this.#isFlowing ? Math.min(now - this.#accountedRealMs, FLOW_MAX_MS) : 0;
    this.#accountedRealMs = now;
    this.#nowMs += flownMs;
    this.#owedMs += Math.max(0, passedMs - flownMs);
  }

  /** Returns the index of the first alarm that is due at or before `atMs`. */
  #placeOf(atMs: number): number {
    let low = 0;
    let high = this.#alarms.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#alarms[middle]?.atMs ?? 0) > atMs) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #wake(): void {
    if (this.#isRunning || this.#isStopped) return;
    this.#isRunning = true;
    this.#earlierAlarmCount = undefined;
    this.#run().catch(this.#onError);
  }

  async #run(): Promise<void> {
    await Promise.resolve();
    let busyTurns = 0;
    this.#setFlowing(true);
    for (;;) {
      await yieldToEventLoop();
      if (this.#isStopped) return;
      // A driver may have connected or disconnected.
      this.#setFlowing(true);
      if (this.pace === 'driven' && this.#fastForwards.length === 0) break;
      if (this.#hasWork() && ++busyTurns % BUSY_ITERATIONS_MAX !== 0) this.#runIteration();
      // Whether the next request finds this loop still running depends on real time, so it must not inherit the count.
      else if (this.#finishFastForwards()) busyTurns = 0;
      else if (!this.#skip() && !this.#hasWork()) break;
    }
    this.#setFlowing(false);
    this.#isRunning = false;
    this.#goToSleep();
  }

  #setFlowing(isAwake: boolean): void {
    this.#accountRealTime();
    this.#isFlowing = isAwake && this.#followsReal;
  }

  get #nextAlarmMs(): number {
    return this.#alarms.at(-1)?.atMs ?? Infinity;
  }

  get #isInboxDue(): boolean {
    return this.#inbox.length > 0 && this.#owedMs === 0;
  }

  #hasWork(): boolean {
    const isDeferred = this.#arrivals.length + this.#tasks.length + this.#lastTasks.length > 0;
    return isDeferred || this.#isInboxDue || this.#nextAlarmMs <= this.#nowMs;
  }

  /**
   * Runs one iteration, with phases like those of the Node.js event loop: timers, input, `defer` tasks and `deferLast`
   * tasks.
   */
  #runIteration(): void {
    if (!this.#isFlowing) this.#nowMs += ITERATION_MS;
    if (this.#nextAlarmMs <= this.#nowMs) this.#runAlarms();
    runFirst(this.#arrivals, this.#arrivals.length);
    if (this.#isInboxDue) {
      this.#earlierAlarmCount = undefined;
      this.#lastInputMs = this.#nowMs;
      runFirst(this.#inbox, this.#inbox.length);
    }
    const lastCount = this.#lastTasks.length;
    runFirst(this.#tasks, this.#tasks.length);
    runFirst(this.#lastTasks, lastCount);
  }

  #runAlarms(): void {
    const due = this.#alarms.slice(this.#placeOf(this.#nowMs)).reverse();
    // A timer may cancel a later one, so check that each is still pending.
    for (const alarm of due) if (alarm === this.#alarms.at(-1)) this.#alarms.pop()?.task();
  }

  #finishFastForwards(): boolean {
    if (this.#fastForwards.length === 0 || this.#owedMs > 0) return false;
    const over = this.#fastForwards.filter(
      (fastForward) => fastForward.untilMs <= this.#nowMs || fastForward.isDone(),
    );
    this.#fastForwards = this.#fastForwards.filter((fastForward) => !over.includes(fastForward));
    for (const { resolve } of over) resolve();
    return over.length > 0;
  }

  /**
   * Moves the clocks forward to catch up with real time, to fast-forward, or to serve a waiting statement. Returns
   * false if there is no reason to move them.
   */
  #skip(): boolean {
    const [fastForward] = this.#fastForwards;
    if (this.#owedMs > 0) {
      this.#owedMs -= this.#leap(this.#owedMs) || this.#step(this.#owedMs);
    } else if (fastForward !== undefined) {
      const leftMs = Math.min(...this.#fastForwards.map((each) => each.untilMs)) - this.#nowMs;
      if (!fastForward.movesWall) this.#wallOffsetMs -= this.#step(leftMs);
      else if (this.#leap(leftMs) === 0) this.#step(leftMs);
    } else if (this.pace === 'virtual' && this.#waitingCount > 0 && this.#alarms.length > 0) {
      const isLong = this.#nowMs - this.#lastInputMs > WALK_MS && this.#earlierAlarms().length > 0;
      if (!isLong || this.#leap(Infinity) === 0) this.#step(Infinity);
    } else return false;
    return true;
  }

  /** Advances the monotonic clock by up to `leftMs`, stopping at the next timer. Returns the time advanced. */
  #step(leftMs: number): number {
    const stepMs = Math.max(0, Math.min(leftMs, this.#nextAlarmMs - this.#nowMs));
    this.#nowMs += stepMs;
    return stepMs;
  }

  /**
   * Skips part of `leftMs` by moving the wall clock forward and the older timers closer. It stops shortly before the
   * first of these timers. Returns the time skipped.
   */
  #leap(leftMs: number): number {
    if (leftMs <= WALK_MS) return 0;
    const earlier = this.#earlierAlarms();
    const freeMs = (earlier.at(-1)?.atMs ?? Infinity) - this.#nowMs - LEAP_MARGIN_MS;
    const leapMs = Math.floor(Math.min(freeMs, leftMs - WALK_MS));
    if (leapMs <= 0) return 0;
    for (const alarm of earlier) alarm.atMs -= leapMs;
    for (const fastForward of this.#fastForwards) fastForward.untilMs -= leapMs;
    this.#alarms.sort((a, b) => b.atMs - a.atMs || b.number - a.number);
    this.#wallOffsetMs += leapMs;
    return leapMs;
  }

  #earlierAlarms(): Alarm[] {
    const count = (this.#earlierAlarmCount ??= this.#alarmCount);
    return this.#alarms.filter(({ number }) => number < count);
  }

  #goToSleep(): void {
    const isWanted = this.#waitingCount + this.#socketCount > 0;
    const untilMs = isWanted && this.#followsReal ? this.#nextAlarmMs : Infinity;
    if (this.#sleep?.untilMs !== untilMs) this.#cancelSleep();
    if (untilMs === Infinity) return;
    // Node.js prints a warning for a negative delay.
    const delayMs = Math.max(0, untilMs - this.#nowMs);
    this.#sleep ??= { untilMs, timer: new RealTimer(delayMs, this.#onSlept) };
    this.#sleep.timer.keepAlive(this.#waitingCount > 0);
  }

  readonly #onSlept = (): void => {
    this.#sleep = undefined;
    this.#wake();
  };

  #cancelSleep(): void {
    this.#sleep?.timer.cancel();
    this.#sleep = undefined;
  }
}

/** Removes the first `count` tasks from the queue and runs them. */
function runFirst(queue: Task[], count: number): void {
  if (count > 0) for (const task of queue.splice(0, count)) task();
}
