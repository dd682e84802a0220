/** Broadcasts a best-effort hint that there are new notifications (LISTEN/NOTIFY) to read. The hint may be lost. */
import type { NodeId } from '../../../base/ids.ts';
import type { Transport } from '../../transport/transport.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';

export class WakeUps {
  readonly #transport: Transport;
  readonly #peers: () => readonly NodeId[];
  readonly #listeners: (() => void)[] = [];

  constructor(transport: Transport, peers: () => readonly NodeId[]) {
    this.#transport = transport;
    this.#peers = peers;
    transport.register(MESSAGES.wake, () => {
      for (const listener of this.#listeners) listener();
    });
  }

  listen(listener: () => void): void {
    this.#listeners.push(listener);
  }

  send(): void {
    for (const peer of this.#peers()) this.#transport.cast(peer, MESSAGES.wake, null);
  }
}
