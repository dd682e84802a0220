/** The messages between the `quorate demo` process and each of its nodes (ipc-channel.ts). */
import type { Call, Caller } from '../../console/calls.ts';
import type { Faults, RangeSelection } from '../../console/cluster-snapshot.ts';
import type { HistoryQuery } from '../../history/metrics-history.ts';

/** The environment variable that marks a node as started by `quorate demo`. */
export const IN_DEMO = 'QUORATE_IN_DEMO';

export const DEMO_TOPIC = 'demo';

export interface FaultOrders {
  readonly faults: Faults;
  /**
   * The range whose leader is to be killed right after it next replicates a prepare record (its vote in two-phase
   * commit).
   */
  readonly killAtVote: number | undefined;
}

/** A console HTTP request, forwarded for the other end of the channel to answer. */
interface ForwardedCall {
  readonly kind: 'call';
  readonly call: Call;
  readonly caller: Caller;
}

export type ToNode =
  | ForwardedCall
  | { readonly kind: 'orders'; readonly orders: FaultOrders }
  | { readonly kind: 'part'; readonly look: RangeSelection }
  | { readonly kind: 'reading' }
  | { readonly kind: 'history'; readonly query: HistoryQuery }
  | { readonly kind: 'copies'; readonly count: number };

export type ToDemo = ForwardedCall | { readonly kind: 'orders' | 'voted' };
