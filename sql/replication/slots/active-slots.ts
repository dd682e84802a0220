/** The slots that the sessions of one node hold, for the views and for an orderly shutdown. */
import type { SenderReport } from './consumer-progress.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { sessionWait } from '../../../base/waits.ts';
import { cancellationOf } from '../../../base/cancellation.ts';

/** How long readers and a shutdown wait for closed sessions to give up their slots. */
const CLOSING_MS_MAX = 2000;

export interface ActiveSlotReport {
  readonly slotId: string;
  readonly pid: number;
  /** Undefined unless the session is in START_REPLICATION. */
  readonly sender: SenderReport | undefined;
}

export interface ActiveSlot {
  report(): ActiveSlotReport;
}

export class ActiveSlots {
  readonly held = new Set<ActiveSlot>();
  readonly #scheduler: SessionEnv['scheduler'];
  readonly #closing = new Set<Promise<unknown>>();

  constructor(scheduler: SessionEnv['scheduler']) {
    this.#scheduler = scheduler;
  }

  /** Notes that a closed session is still storing its position or dropping its temporary slots. */
  noteClosing(work: Promise<unknown>): void {
    const settled: Promise<unknown> = Promise.allSettled([work]).then(() =>
      this.#closing.delete(settled),
    );
    this.#closing.add(settled);
  }

  /** `signal` is that of the waiting session, if there is one. */
  async whenClosed(signal?: AbortSignal): Promise<void> {
    if (this.#closing.size === 0) return;
    const closed = new Promise<void>((resolve) => {
      const timer = this.#scheduler.after(CLOSING_MS_MAX, resolve);
      void Promise.all(this.#closing).then(() => {
        timer.cancel();
        resolve();
      });
    });
    await sessionWait(signal && cancellationOf(signal), 'slot wait', closed);
  }

  /** A client that has just disconnected expects to find its slot inactive, so this waits for closed sessions. */
  async report(signal?: AbortSignal): Promise<readonly ActiveSlotReport[]> {
    await this.whenClosed(signal);
    return Array.from(this.held, (slot) => slot.report());
  }
}
