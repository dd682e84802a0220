/**
 * Runs one of the user's client functions during an `explore` run. The function gets a pool, and each statement of any
 * of its sessions is held back until the plan releases it. Answers are held back too, until the cluster's time is
 * frozen. The user's code thus never races with the nodes, and issues its statements in the same order in every run.
 */
import type { ClusterRuntime } from '../cluster-runtime.ts';
import type { Answer, Request } from '../connection.ts';
import { RealTimer, yieldToEventLoop } from '../real-time.ts';
import type { TestPool } from '../types.ts';
import type { LinkContext } from './client-link.ts';
import { ClientLink } from './client-link.ts';
import type { HistoryEvent } from './history.ts';
import { scenarioPool } from './scenario-pool.ts';

/** Real-time limit for the work that a client function does between two statements. */
const THINKING_MAX_MS = 10_000;
/** Real-time limit for such work while another statement of the same client is blocked. */
const BLOCKED_THINKING_MAX_MS = 500;

interface Held {
  readonly link: ClientLink;
  readonly request: Request;
  readonly resolve: (answer: Answer) => void;
}

export class Actor {
  readonly name: string;
  /** The result of the client function. Undefined while the function is still running. */
  outcome: PromiseSettledResult<unknown> | undefined;
  readonly #context: LinkContext;
  readonly #node: number;
  readonly #links: ClientLink[] = [];
  readonly #waiting: Held[] = [];
  /** Links with a statement that has been sent and not yet answered. */
  readonly #busy = new Set<ClientLink>();
  readonly #undelivered: (() => void)[] = [];
  #isOver = false;
  #onChange: (() => void) | undefined;

  constructor(room: ClusterRuntime, history: HistoryEvent[], at: { name: string; node: number }) {
    this.name = at.name;
    this.#node = at.node;
    const hold = (link: ClientLink, request: Request): Promise<Answer> =>
      new Promise((resolve) => {
        this.#waiting.push({ link, request, resolve });
        this.#onChange?.();
      });
    this.#context = { room, history, client: at.name, hold };
  }

  /** Whether the client can do nothing until one of its statements is answered. */
  get isBusy(): boolean {
    return this.#busy.size > 0 && this.#undelivered.length === 0 && !this.isReady;
  }

  /** Whether the client has a statement that can be sent now. */
  get isReady(): boolean {
    return this.#waiting.some(({ link }) => !this.#busy.has(link));
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  async start(run: (db: TestPool) => Promise<unknown>): Promise<void> {
    const shared = this.#newLink();
    await shared.open();
    const db = scenarioPool((isShared) => Promise.resolve(isShared ? shared : this.#newLink()));
    const running = Promise.resolve().then(() => run(db));
    void Promise.allSettled([running]).then(([outcome]) => {
      this.outcome = outcome;
      this.#onChange?.();
    });
  }

  /**
   * Delivers the answers, and waits until the client function issues its next statement or finishes. The cluster's time
   * is frozen meanwhile, so the real duration does not affect the run.
   */
  async think(): Promise<void> {
    if (this.#isOver) return;
    for (const deliver of this.#undelivered.splice(0)) {
      deliver();
      await yieldToEventLoop();
    }
    if (this.#busy.size > 0) return;
    if (
      this.#waiting.length === 0 &&
      this.outcome === undefined &&
      !(await this.#changes(THINKING_MAX_MS))
    ) {
      const what =
        'is waiting for something other than the database, such as another client or a fake timer';
      throw new Error(`the client "${this.name}" ${what}`);
    }
    if (this.#waiting.length > 0) return;
    this.#isOver = true;
    for (const link of this.#links)
      link.close(() => new Error('the client function has already finished'));
    if (this.outcome?.status !== 'rejected') return;
    this.#context.history.push({ kind: 'threw', client: this.name, error: this.outcome.reason });
  }

  /**
   * Gives a blocked client real time to continue in another of its sessions, which may hold the lock and be waiting for
   * a timer or a file.
   */
  async thinkWhileBlocked(): Promise<void> {
    const hasOpenTransaction = this.#links.some(
      (link) => link.isOpen && link.status !== 'I' && !this.#busy.has(link),
    );
    if (this.isBusy && hasOpenTransaction) await this.#changes(BLOCKED_THINKING_MAX_MS);
  }

  /** Sends the oldest statement that is ready. Returns a function that reports whether it has been answered. */
  send(): () => boolean {
    const at = this.#waiting.findIndex(({ link }) => !this.#busy.has(link));
    const [next] = at < 0 ? [] : this.#waiting.splice(at, 1);
    if (next === undefined) return () => true;
    const { link, request, resolve } = next;
    this.#busy.add(link);
    void link.send(request).then((answer) => {
      this.#busy.delete(link);
      this.#undelivered.push(() => resolve(answer));
    });
    return () => !this.#busy.has(link);
  }

  #newLink(): ClientLink {
    const link = new ClientLink(this.#context, this.#links.length, this.#node);
    this.#links.push(link);
    return link;
  }

  /** Waits until the client issues a statement or finishes. Returns false if it does neither in time. */
  async #changes(maxMs: number): Promise<boolean> {
    const hasChanged = await new Promise<boolean>((resolve) => {
      const timer = new RealTimer(maxMs, () => resolve(false));
      this.#onChange = () => {
        timer.cancel();
        resolve(true);
      };
    });
    // Statements that the client issues together must all be waiting before the plan continues.
    await yieldToEventLoop();
    return hasChanged;
  }
}
