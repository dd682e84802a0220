/**
 * Lets any node request a replica move or a range merge, which the range's leader carries out. Leaders also
 * automatically finish changes that a failed node or an earlier leader left incomplete.
 */
import type { NodeId, RangeId } from '../../base/ids.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { MembershipError } from '../../base/kv/membership-error.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { isSettled } from '../protocol/range-descriptor.ts';
import type { Store } from '../store/store.ts';
import type { Transport } from '../transport/transport.ts';
import { TransportError } from '../transport/transport.ts';
import { LedRange } from './led-range.ts';
import type { RangeLocator } from './range-locator.ts';
import { endMerge, mergeRanges, thawRange } from './range-merge.ts';
import type { MovePorts } from './range-move.ts';
import { moveRange, settleReplicas } from './range-move.ts';
import type { MembershipAdmin } from './membership-admin.ts';
import type { Env } from '../../base/env/env.ts';
import type { ChangeRequest } from '../protocol/bodies/placement.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';

export interface RangeChangesPorts extends MovePorts {
  readonly env: Env;
  readonly transport: Transport;
  readonly store: Store;
  readonly locator: RangeLocator;
  readonly admin: MembershipAdmin;
}

const TIMEOUTS_MS = { move: MESSAGES.rangeChange.timeoutMs, merge: 30_000, thaw: 2000 } as const;
const NOT_LED = 'the node no longer leads the range';

export class RangeChanges {
  readonly #ports: RangeChangesPorts;

  constructor(ports: RangeChangesPorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.rangeChange, (order) => this.#carryOut(order));
  }

  /**
   * Asks `leader` to change the range's voters. Returns undefined if the change is done, or will be finished by the
   * next leader. Otherwise returns the reason why it failed, or may have failed.
   */
  move(
    leader: NodeId,
    range: RangeDescriptor,
    voters: readonly NodeId[],
  ): Promise<string | undefined> {
    if (voters.length === 0) return Promise.resolve('the range would have no replicas');
    return this.#request(leader, { kind: 'move', range, voters });
  }

  /**
   * Asks `leader` to merge two adjacent ranges. It must lead both, and they must have the same voters. Returns
   * undefined on success, and otherwise the reason why the merge failed, or may have failed.
   */
  merge(
    leader: NodeId,
    range: RangeDescriptor,
    right: RangeDescriptor,
  ): Promise<string | undefined> {
    return this.#request(leader, { kind: 'merge', range, right });
  }

  /** Finishes the interrupted moves and merges of ranges that this node leads. Called periodically. */
  async finishAll(): Promise<void> {
    const unfinished = [...this.#ports.store.quiet.awake()].flatMap((group) => {
      const { descriptor, merges } = group.state;
      return isSettled(descriptor) && merges.begun === 0 ? [] : (LedRange.of(group) ?? []);
    });
    await Promise.all(unfinished.map((range) => this.#finish(range)));
  }

  async #finish(range: LedRange): Promise<void> {
    await settleReplicas(this.#ports, range);
    await endMerge(range, async (merge) => {
      const [right] = await this.#ports.locator.locate([range.descriptor.end]);
      if (right?.leader === undefined || right.descriptor.start !== range.descriptor.end)
        return false;
      const order = { kind: 'thaw', range: right.descriptor, merge } as const;
      return (await this.#request(right.leader, order)) === undefined;
    });
  }

  async #request(leader: NodeId, order: ChangeRequest): Promise<string | undefined> {
    const { self, transport, admin } = this.#ports;
    try {
      await admin.leaveBootstrapVersion();
      if (leader === self) return await this.#carryOut(order);
      const options = { timeoutMs: TIMEOUTS_MS[order.kind] };
      return await transport.call(leader, MESSAGES.rangeChange, order, options);
    } catch (error) {
      const isExpected =
        error instanceof TransportError ||
        error instanceof KvError ||
        error instanceof MembershipError;
      if (!isExpected) throw error;
      return error.message;
    }
  }

  async #carryOut(order: ChangeRequest): Promise<string | undefined> {
    const range = this.#led(order.range.rangeId);
    if (range === undefined) return NOT_LED;
    if (order.kind === 'thaw') return (await thawRange(range, order.merge)) ? undefined : NOT_LED;
    const why = range.obstacle(order.range) ?? (await this.#change(range, order));
    const fields = { range: order.range.rangeId, replicas: range.descriptor.replicas, why };
    this.#ports.env.log.info(
      fields,
      `range: ${order.kind} ${why === undefined ? 'completed' : 'abandoned'}`,
    );
    return why;
  }

  async #change(
    range: LedRange,
    order: Exclude<ChangeRequest, { kind: 'thaw' }>,
  ): Promise<string | undefined> {
    if (order.kind === 'move') return moveRange(this.#ports, range, order.voters);
    const right = this.#led(order.right.rangeId);
    if (right === undefined) return NOT_LED;
    const why = right.obstacle(order.right) ?? (await mergeRanges(range, right));
    await this.#finish(range);
    return why;
  }

  #led(range: RangeId): LedRange | undefined {
    return LedRange.of(this.#ports.store.group(range));
  }
}
