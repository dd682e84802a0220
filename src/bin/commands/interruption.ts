/** Cancels a client's statement at the first SIGINT or SIGTERM. A later signal ends the process. */
import os from 'node:os';
import process from 'node:process';
import type { WireClient } from '../../app/client/wire-client.ts';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** One Ctrl-C can arrive twice: from the terminal, and from a wrapper such as npx or timeout. */
const REPEATED_SIGNAL_MS = 1000;

export class Interruption {
  /** The exit code that a shell reports for the signal, once one has arrived. */
  exitCode: number | undefined;
  readonly #onSignal: (signal: NodeJS.Signals) => void;

  constructor(
    client: Pick<WireClient, 'cancel' | 'destroy'>,
    report: (text: string, exitCode: number) => void,
  ) {
    this.#onSignal = (signal) => {
      if (this.exitCode !== undefined) return;
      setTimeout(() => this.close(), REPEATED_SIGNAL_MS).unref();
      this.exitCode = 128 + os.constants.signals[signal];
      report('Canceling. Press Ctrl-C again to exit without waiting.', this.exitCode);
      client.cancel().catch(() => client.destroy());
    };
    for (const signal of SIGNALS) process.on(signal, this.#onSignal);
  }

  close(): void {
    for (const signal of SIGNALS) process.off(signal, this.#onSignal);
  }
}
