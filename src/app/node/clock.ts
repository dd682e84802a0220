/** Assembles a node's quorum clock, and connects it to the transport. */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Env } from '../../../base/env/env.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { NodeInfo } from '../../../base/kv/kv-client.ts';
import type { Shortcuts } from '../../../base/shortcuts.ts';
import type { ClockCeiling } from '../../../cluster/clock/clock-ceiling.ts';
import type { Hlc } from '../../../cluster/clock/hlc.ts';
import type { ClockPeers } from '../../../cluster/clock/quorum-clock.ts';
import { QuorumClock } from '../../../cluster/clock/quorum-clock.ts';
import { RelayedGathers } from '../../../cluster/clock/relayed-gathers.ts';
import { RoundDelegates } from '../../../cluster/clock/round-delegates.ts';
import type { MembershipRecord } from '../../../cluster/membership/membership-record.ts';
import { MESSAGES } from '../../../cluster/protocol/peer-messages.ts';
import type { MajorityMonitor } from '../../../cluster/transport/majority-monitor.ts';
import type { Transport } from '../../../cluster/transport/transport.ts';
import type { Membership } from './membership.ts';

interface ClockParts {
  readonly self: NodeId;
  readonly env: Env;
  readonly hlc: Hlc;
  readonly ceiling: ClockCeiling;
  readonly transport: Transport;
  readonly shortcuts: Shortcuts;
  readonly membership: {
    readonly peers: readonly NodeId[];
    readonly current: Pick<MembershipRecord, 'acceptors'>;
    onChange(listener: () => void): void;
  };
  readonly ownMembership: Pick<Membership, 'isVotingMember' | 'accepts'>;
  readonly majority: Pick<MajorityMonitor, 'isPartitioned'>;
  readonly leadsEverything: () => boolean;
  readonly confirmOnlyRange: ClockPeers['confirmOnlyRange'];
  readonly nodeInfo: (node: NodeId) => NodeInfo;
}

export function makeClock(parts: ClockParts): [QuorumClock, RelayedGathers] {
  const { self, env, hlc, ceiling, transport, shortcuts, membership, ownMembership } = parts;
  const peers: ClockPeers = {
    sendRound: (to, request) => transport.cast(to, MESSAGES.clockRound, request),
    sendAnswer: (to, answer) => transport.cast(to, MESSAGES.clockAnswer, answer),
    isPartitioned: () => parts.majority.isPartitioned,
    leadsEverything: parts.leadsEverything,
    confirmOnlyRange: parts.confirmOnlyRange,
    isVotingMember: () => ownMembership.isVotingMember,
  };
  const { acceptors } = membership.current;
  const clock = new QuorumClock({ env, hlc, ceiling, peers, shortcuts }, self, acceptors);
  // Like Raft messages, clock messages are ignored until the peer has announced itself. The peer may know that this
  // node runs on an outdated directory.
  transport.register(MESSAGES.clockRound, (body, { from }) => {
    if (ownMembership.accepts(from)) clock.onRound(from, body);
  });
  transport.register(MESSAGES.clockAnswer, (body, { from }) => {
    if (ownMembership.accepts(from)) clock.onAnswer(from, body);
  });
  const accepts = (peer: NodeId): boolean => ownMembership.accepts(peer);
  const common = { self, env, clock, transport, accepts };
  const delegates = new RoundDelegates({
    ...common,
    peers: () => membership.peers,
    nodeInfo: parts.nodeInfo,
    isEnabled: () => shortcuts['delegated-rounds'],
  });
  const connect = (): void => {
    const isLarge = membership.peers.length + 1 >= bulkSizes.crowdMembersMin.value;
    clock.delegation = isLarge ? delegates : undefined;
  };
  connect();
  membership.onChange(connect);
  return [clock, new RelayedGathers({ ...common, isEnabled: shortcuts['relayed-gather'] })];
}
