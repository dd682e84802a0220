/**
 * Reports the state of a node or supervisor to systemd (`sd_notify`). Node.js has no Unix datagram sockets, so each
 * message runs the program `systemd-notify`, for which the unit needs `NotifyAccess=all`. Outside systemd, nothing is
 * sent.
 *
 * `READY=1` means that clients can be served. A start may wait for `quorate init` or for a majority without limit, so
 * until then each heartbeat extends the start timeout. Afterward each heartbeat resets the watchdog, also while the
 * cluster has no majority, because a restart would not help. Heartbeats come from the main event loop, so systemd kills
 * a hung process in both phases.
 */
import { execFile } from 'node:child_process';
import process from 'node:process';

export interface ServiceState {
  readonly isReady: boolean;
  /** One line for `systemctl status`. */
  readonly text: string;
}

/** Sends `NAME=VALUE` assignments in one message. */
export type SendNotification = (assignments: readonly string[]) => Promise<void>;

/** The longest time without a heartbeat during a start. It equals systemd's default start timeout. */
export const START_SILENCE_MAX_MS = 90_000;
const START_HEARTBEAT_MS = 5000;
/** Two heartbeats in a row may be lost before the watchdog fires. */
const HEARTBEATS_PER_TIMEOUT = 4;
const POLL_MS = 250;
const SEND_MAX_MS = 10_000;

export class ServiceNotifier {
  /** The unit's `WatchdogSec`, or undefined if it has no watchdog. */
  readonly watchdogMs: number | undefined;
  readonly #send: SendNotification | undefined;
  #state: () => ServiceState = () => ({ isReady: false, text: 'starting' });
  #isStopping = false;
  #isSending = false;
  /** What systemd has received. */
  #sent = { isReady: false, isStopping: false, text: '', atMs: -Infinity };
  #hasWarned = false;

  /** Takes systemd's variables out of the environment, so that no child process reports in the name of this one. */
  static ofProcess(env: NodeJS.ProcessEnv = process.env): ServiceNotifier {
    const { NOTIFY_SOCKET: socket = '', WATCHDOG_USEC: micros, WATCHDOG_PID: pid } = env;
    delete env.NOTIFY_SOCKET;
    delete env.WATCHDOG_USEC;
    delete env.WATCHDOG_PID;
    if (socket === '') return new ServiceNotifier(undefined, undefined);
    const isWatched = Number(micros) > 0 && (pid === undefined || Number(pid) === process.pid);
    return new ServiceNotifier(
      (assignments) => runSystemdNotify(assignments, { ...env, NOTIFY_SOCKET: socket }),
      isWatched ? Number(micros) / 1000 : undefined,
    );
  }

  constructor(send: SendNotification | undefined, watchdogMs: number | undefined) {
    this.#send = send;
    this.watchdogMs = watchdogMs;
    if (send !== undefined) setInterval(() => void this.#update(), POLL_MS).unref();
  }

  get isEnabled(): boolean {
    return this.#send !== undefined;
  }

  /** Sets the function that is polled for the state. */
  follow(state: () => ServiceState): void {
    this.#state = state;
  }

  reportStopping(): void {
    this.#isStopping = true;
    void this.#update();
  }

  /** Sends one message at a time. What a failed message contained is sent again. */
  async #update(): Promise<void> {
    if (this.#send === undefined || this.#isSending) return;
    const [sent, isStopping, atMs] = [this.#sent, this.#isStopping, performance.now()];
    const state = isStopping ? { isReady: false, text: 'stopping' } : this.#state();
    const isReady = sent.isReady || state.isReady;
    const text = state.text.replace(/\s+/g, ' ');
    const isStarting = !isReady && !isStopping;
    const changes = [
      ...(isReady === sent.isReady ? [] : ['READY=1']),
      ...(isStopping === sent.isStopping ? [] : ['STOPPING=1']),
      ...(text === sent.text ? [] : [`STATUS=${text}`]),
    ];
    const intervalMs = Math.min(
      isStarting ? START_HEARTBEAT_MS : Infinity,
      (this.watchdogMs ?? Infinity) / HEARTBEATS_PER_TIMEOUT,
    );
    if (changes.length === 0 && atMs - sent.atMs < intervalMs) return;
    this.#isSending = true;
    try {
      await this.#send([
        ...changes,
        ...(isStarting ? [`EXTEND_TIMEOUT_USEC=${START_SILENCE_MAX_MS * 1000}`] : []),
        ...(this.watchdogMs === undefined ? [] : ['WATCHDOG=1']),
      ]);
      this.#sent = { isReady, isStopping, text, atMs };
    } catch (error) {
      if (!this.#hasWarned)
        process.stderr.write(`quorate: cannot notify systemd: ${String(error).trim()}\n`);
      this.#hasWarned = true;
    }
    this.#isSending = false;
    // The process may exit before the next poll.
    if (this.#isStopping !== isStopping) await this.#update();
  }
}

function runSystemdNotify(assignments: readonly string[], env: NodeJS.ProcessEnv): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile('systemd-notify', assignments, { env, timeout: SEND_MAX_MS }, (error: Error | null) =>
      error === null ? resolve() : reject(error),
    );
  });
}
