/**
 * Ends the process with exit code 1 if the main thread stops reporting progress. The timer runs in a worker thread, so
 * it also fires during an endless loop.
 */
import { writeSync } from 'node:fs';
import { Session } from 'node:inspector';
import process from 'node:process';
import { Worker, isMainThread, parentPort, workerData } from 'node:worker_threads';

/** The inspector interrupts running JavaScript, but not a blocked system call. */
const EXIT_MS = 5000;

export class Watchdog {
  readonly #worker: Worker;

  constructor(limitMs: number) {
    this.#worker = new Worker(new URL(import.meta.url), { workerData: limitMs });
    this.#worker.unref();
  }

  /** Restarts the timer. If it expires, `report` is printed, followed by the stack of the main thread. */
  reset(report: string): void {
    this.#worker.postMessage(report);
  }
}

function endProcess(report: string): void {
  writeSync(1, `${report}\n`);
  const session = new Session();
  session.connectToMainThread();
  session.post('Runtime.evaluate', {
    expression: "console.trace('the main thread'); process.exit(1)",
  });
  setTimeout(() => process.kill(process.pid, 'SIGKILL'), EXIT_MS);
}

if (!isMainThread) {
  let timer: NodeJS.Timeout | undefined;
  parentPort?.on('message', (report: string) => {
    clearTimeout(timer);
    timer = setTimeout(endProcess, workerData as number, report);
  });
}
