/**
 * Delivers deadlock detection messages between gateways. Beside older releases, which do not relay frames, two gateways
 * may be unable to reach each other. A third node then forwards the message.
 */
import type { NodeId, TxnId } from '../../../base/ids.ts';
import { makeAttemptId, txnNode } from '../../../base/ids.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import type { Transport } from '../../transport/transport.ts';
import type { DeadlockBodies, Relayed } from '../../protocol/bodies/locks.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { PeerMessage } from '../../transport/peer-message.ts';

type Name = keyof DeadlockBodies;
type Handlers = { [N in Name]?: (body: DeadlockBodies[N]) => void };

const BY_NAME: { readonly [N in Name]: PeerMessage<DeadlockBodies[N]> } = {
  'deadlock.waits': MESSAGES.deadlockWaits,
  'deadlock.confirm': MESSAGES.deadlockConfirm,
};

export class GatewayCasts {
  readonly #self: NodeId;
  readonly #transport: Transport;
  readonly #handlers: Handlers = {};

  constructor(self: NodeId, transport: Transport) {
    this.#self = self;
    this.#transport = transport;
    transport.register(MESSAGES.deadlockRelay, ({ lockId, method, body }) => {
      // A later release may relay a message that this one does not know.
      if (!Object.hasOwn(BY_NAME, method)) return;
      // A message is relayed only once. A lost message is sent again in a later round.
      this.#deliver(txnNode(lockId as TxnId), method, body);
    });
  }

  on<N extends Name>(method: N, handler: NonNullable<Handlers[N]>): void {
    this.#handlers[method] = handler;
    this.#transport.register<DeadlockBodies[N], unknown>(BY_NAME[method], handler);
  }

  send<N extends Name>(gateway: NodeId, method: N, body: DeadlockBodies[N]): void {
    const isNear = gateway === this.#self || this.#transport.isUp(gateway);
    const between = isNear ? undefined : this.#transport.peersUp()[0];
    if (between === undefined) {
      this.#deliver(gateway, method, body);
      return;
    }
    const relayed: Relayed = { lockId: makeAttemptId(TS_ZERO, gateway, 0), method, body };
    this.#transport.cast(between, MESSAGES.deadlockRelay, relayed);
  }

  #deliver<N extends Name>(gateway: NodeId, method: N, body: DeadlockBodies[N]): void {
    if (gateway === this.#self) this.#handlers[method]?.(body);
    else this.#transport.cast(gateway, BY_NAME[method], body);
  }
}
