/**
 * The feed of one subscriber that is behind the shared buffer. It fetches a batch only on request. It gives up its slot
 * when the subscriber stops asking, so that a stalled client does not keep others from catching up.
 */
import type { Slots } from '../../slots.ts';
import type { Span } from '../../span.ts';
import type { Timestamp } from '../../timestamp.ts';
import type { ChangeBatch, SourcePorts } from './change-source.ts';
import { LINGER_MS } from './change-source.ts';

export interface PrivateFeedOptions {
  readonly slots: Slots;
  readonly span: Span;
  readonly after: Timestamp;
  /** Called when a batch or an error has arrived. */
  readonly onReady: () => void;
}

export class PrivateFeed<C> {
  readonly #ports: SourcePorts<C>;
  readonly #options: PrivateFeedOptions;
  readonly #closing = new AbortController();
  #batch: ChangeBatch<C> | undefined;
  #error: Error | undefined;
  #resume: (() => void) | undefined;

  /** The first batch is fetched without a request. */
  constructor(ports: SourcePorts<C>, options: PrivateFeedOptions) {
    this.#ports = ports;
    this.#options = options;
    options.slots
      .run(() => this.#run(), this.#closing.signal)
      .catch((error: unknown) => {
        if (!this.isOpen) return;
        this.#error = error as Error;
        options.onReady();
      });
  }

  get isOpen(): boolean {
    return !this.#closing.signal.aborted;
  }

  /** Returns the batch that has arrived, if any. */
  take(): ChangeBatch<C> | undefined {
    if (this.#error !== undefined) throw this.#error;
    const batch = this.#batch;
    this.#batch = undefined;
    return batch;
  }

  /** Requests the next batch. The previous one must have been taken. */
  request(): void {
    this.#resume?.();
  }

  close(): void {
    this.#closing.abort();
    this.#batch = undefined;
    this.#resume?.();
  }

  async #run(): Promise<void> {
    const { after, span, onReady } = this.#options;
    const source = await this.#ports.open(after, this.#closing.signal, span);
    try {
      while (this.isOpen) {
        this.#batch = await source.next();
        const requested = this.#untilRequested();
        onReady();
        await requested;
      }
    } finally {
      source.close();
    }
  }

  #untilRequested(): Promise<void> | undefined {
    if (!this.isOpen) return undefined;
    return new Promise((resolve) => {
      const timer = this.#ports.scheduler.after(LINGER_MS, () => this.close());
      this.#resume = () => {
        this.#resume = undefined;
        timer.cancel();
        resolve();
      };
    });
  }
}
