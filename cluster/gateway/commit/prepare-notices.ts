/**
 * Lets the gateway publish the timestamp of a two-phase commit while the prepare records are replicated (CLOCK-6). A
 * leader whose appends do not publish announces each prepare timestamp when it proposes the record. The gateway
 * publishes the highest one as soon as it has them all. That takes one clock round, however many ranges take part.
 *
 * Notices are only hints. After the votes, the gateway checks that the real commit timestamp is published. A busy gateway
 * asks for none, because the rounds of its other transactions publish its clock all the time.
 */
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import type { Scheduler } from '../../../base/env/env.ts';
import type { AttemptId, NodeId } from '../../../base/ids.ts';
import { attemptNode } from '../../../base/ids.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../../base/timestamp.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { PrepareNotice } from '../../protocol/bodies/clock-rounds.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { Transport } from '../../transport/transport.ts';

export interface PrepareNoticePorts {
  readonly self: NodeId;
  readonly scheduler: Scheduler;
  readonly transport: Transport;
  readonly clock: QuorumClock;
}

export class PrepareNotices {
  readonly #ports: PrepareNoticePorts;
  /** The attempts of this gateway that are waiting for their votes. */
  readonly #expected = new ChurnMap<AttemptId, { missing: number; highest: Timestamp }>();
  /** The notices of this event-loop iteration, by gateway. */
  #unsent = new Map<NodeId, PrepareNotice[]>();

  constructor(ports: PrepareNoticePorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.prepareNotices, (notices) => {
      for (const { attemptId, ts } of notices) this.#onNotice(attemptId, ts);
    });
  }

  /** On a leader, sends a prepare timestamp to the attempt's gateway. */
  announce(attemptId: AttemptId, ts: Timestamp): void {
    const { self, scheduler } = this.#ports;
    const gateway = attemptNode(attemptId);
    if (gateway === self) {
      this.#onNotice(attemptId, ts);
      return;
    }
    if (this.#unsent.size === 0) scheduler.defer(() => this.#flush());
    const notices = this.#unsent.get(gateway) ?? [];
    notices.push({ attemptId, ts });
    this.#unsent.set(gateway, notices);
  }

  #flush(): void {
    const unsent = this.#unsent;
    this.#unsent = new Map();
    for (const [gateway, notices] of unsent)
      this.#ports.transport.cast(gateway, MESSAGES.prepareNotices, notices);
  }

  /** On the gateway, starts to collect an attempt's notices. The caller must call `forget` when it has the votes. */
  expect(attemptId: AttemptId, participants: readonly { readonly range: RangeDescriptor }[]): void {
    const { clock } = this.#ports;
    let missing = 0;
    for (const { range } of participants) if (!clock.hasAcceptors(range.replicas)) missing++;
    if (missing > 0) this.#expected.set(attemptId, { missing, highest: TS_ZERO });
  }

  forget(attemptId: AttemptId): void {
    this.#expected.delete(attemptId);
  }

  #onNotice(attemptId: AttemptId, ts: Timestamp): void {
    const expected = this.#expected.get(attemptId);
    if (expected === undefined) return;
    expected.highest = maxTimestamp(expected.highest, ts);
    if (--expected.missing <= 0) this.#ports.clock.publishAhead(expected.highest);
  }
}
