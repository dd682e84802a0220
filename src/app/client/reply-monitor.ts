/**
 * Tells a dead connection from a slow statement, for requests that may take any time. TCP cannot do that if the server's
 * process has stalled, or if a proxy acknowledges data and forwards nothing. So while a request gets no data, the
 * monitor asks the server on a second connection whether the session is working.
 *
 * A check is a miss if the server sends nothing on that connection either, or reports that the session is gone or is
 * waiting for its client. So is the refusal of a shared port, which answers for nodes that have stalled. Any other
 * outcome, such as a refused login, counts in favor of the connection.
 */
import { serialize } from 'pg-protocol';
import type { Scheduler, Timer } from '../../../base/env/env.ts';
import type { ClientConnection } from './client-connection.ts';
import { NO_NODE_ACCEPTS } from './server-messages.ts';

const CHECK_MS = 10_000;
/** One miss is not enough: a reply may be on its way, and a busy node may be missing from `pg_stat_activity`. */
const MISSES_MAX = 3;
/** A session waits for its client while it receives a request, so one more miss is allowed for each such amount. */
const SENT_BYTES_PER_MISS = 1 << 20;

export const SILENT_SERVER = 'the server is silent, and is not working on the statement';

export interface MonitorPorts {
  readonly scheduler: Pick<Scheduler, 'after'>;
  /** Opens another connection to the same server and logs in. Calls `onDial` as soon as the connection exists. */
  connect(onDial: (connection: ClientConnection) => void): Promise<ClientConnection>;
}

/** One question to the server. */
interface Check {
  connection: ClientConnection | undefined;
  isOver: boolean;
}

/** Watches the running request of a connection until it is canceled. */
export class ReplyMonitor implements Timer {
  readonly #watched: ClientConnection;
  readonly #ports: MonitorPorts;
  readonly #onDead: () => void;
  #timer: Timer;
  #check: Check | undefined;
  #progress: number;
  #misses = 0;

  constructor(watched: ClientConnection, ports: MonitorPorts, onDead: () => void) {
    this.#watched = watched;
    this.#ports = ports;
    this.#onDead = onDead;
    this.#progress = watched.progress;
    this.#timer = ports.scheduler.after(CHECK_MS, this.#tick);
  }

  cancel(): void {
    this.#timer.cancel();
    this.#endCheck();
  }

  readonly #tick = (): void => {
    const isUnfinished = this.#check !== undefined;
    const isUnanswered = this.#check?.connection?.progress === 0;
    this.#endCheck();
    this.#timer = this.#ports.scheduler.after(CHECK_MS, this.#tick);
    if (this.#hasAdvanced) {
      this.#progress = this.#watched.progress;
      this.#misses = 0;
      return;
    }
    if (isUnfinished && this.#count(isUnanswered)) return;
    const check = (this.#check = { connection: undefined, isOver: false });
    void this.#isSessionStuck(check)
      .catch((error: unknown) => String(error).includes(NO_NODE_ACCEPTS))
      .then((isMiss) => {
        if (this.#check !== check) return;
        this.#endCheck();
        this.#count(isMiss && !this.#hasAdvanced);
      });
  };

  get #hasAdvanced(): boolean {
    return this.#watched.progress !== this.#progress || this.#watched.isReadingInput;
  }

  /** Returns true if it has given up the connection. */
  #count(isMiss: boolean): boolean {
    this.#misses = isMiss ? this.#misses + 1 : 0;
    const extra = Math.floor(this.#watched.unansweredBytes / SENT_BYTES_PER_MISS);
    if (this.#misses < MISSES_MAX + extra) return false;
    this.cancel();
    this.#onDead();
    return true;
  }

  async #isSessionStuck(check: Check): Promise<boolean> {
    const connection = await this.#ports.connect((dialed) => {
      check.connection = dialed;
      if (check.isOver) dialed.close(new Error('the check is over'));
    });
    const { results } = await connection.query(
      `SELECT pg_catalog.pg_backend_pid(), NOT EXISTS (
         SELECT FROM pg_catalog.pg_stat_activity WHERE pid = ${this.#watched.processId}
           AND (state LIKE 'idle%' OR wait_event IN ('ClientRead', 'ClientWrite')) IS NOT TRUE)`,
    );
    connection.write(serialize.end());
    const [pid, isStuck] = results[0]?.rows[0] ?? [];
    // A connection pooler gives its clients process ids that the server does not know.
    return Number(pid) === connection.processId && isStuck === 't';
  }

  #endCheck(): void {
    const check = this.#check;
    this.#check = undefined;
    if (check === undefined) return;
    check.isOver = true;
    check.connection?.close(new Error('the check is over'));
  }
}
