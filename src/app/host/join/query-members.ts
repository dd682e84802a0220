/**
 * Joins a running cluster by querying its members at their peer ports. If the node's address already belongs to a
 * member, the node takes that identity: it has lost its directory, or was admitted without receiving the response.
 * Otherwise it asks to be admitted as a new member.
 */
import type {
  NodeAddress,
  MembershipRecord,
} from '../../../../cluster/membership/membership-record.ts';
import { nodeIn } from '../../../../cluster/membership/membership-record.ts';
import { requestClusterInfo, requestJoin } from '../../../../base/env/node/peers/join-protocol.ts';
import type { PeerTrust } from '../../../../base/env/node/peers/peer-user.ts';
import { ConfigError, parseMembers } from '../../node/config.ts';
import type { ClusterConfig } from '../../node/members.ts';
import { addressOf, membersOf } from '../../node/members.ts';
import type { Admission } from '../../node/node-ports.ts';

export interface JoinTarget extends PeerTrust {
  readonly members: readonly NodeAddress[];
}

export interface JoinResult extends ClusterConfig {
  readonly id: number;
  /** Present only if this process has just been admitted as a new member. */
  readonly admission?: Admission;
}

/** The reasons why the node cannot join yet, one sentence each. */
export interface JoinProblems {
  readonly problems: readonly string[];
}

interface MemberResponses extends JoinProblems {
  /** The members that responded, with their cluster configurations. The newest membership record comes first. */
  readonly answers: readonly { readonly member: NodeAddress; readonly cluster: ClusterConfig }[];
}

export async function queryMembers({ members, ...trust }: JoinTarget): Promise<MemberResponses> {
  const answers: MemberResponses['answers'][number][] = [];
  const problems: string[] = [];
  const hear = async (member: NodeAddress): Promise<void> => {
    const answer = await requestClusterInfo({ host: member.host, port: member.peerPort }, trust);
    if ('id' in answer) {
      const membership =
        answer.roster === '' ? undefined : (JSON.parse(answer.roster) as MembershipRecord);
      const cluster = {
        clusterId: answer.id,
        members: parseMembers(answer.founders),
        roster: membership,
      };
      answers.push({ member, cluster });
    } else if (answer.problem !== undefined) {
      problems.push(`${addressOf(member)}: ${answer.problem}`);
    }
  };
  await Promise.all(members.map(hear));
  answers.sort((a, b) => (b.cluster.roster?.version ?? 0) - (a.cluster.roster?.version ?? 0));
  return { answers, problems };
}

export interface JoiningNode {
  readonly own: NodeAddress;
  /**
   * The node's id, if it is known. If undefined, the node becomes the member with its address, or else a new member.
   */
  readonly id: number | undefined;
  /** Called before the node asks for admission. It throws `ConfigError` if the node must not join this cluster. */
  readonly beforeAdmission: (cluster: ClusterConfig) => Promise<void>;
}

/** Makes one attempt to join the cluster. Throws `ConfigError` if retrying would not help. */
export async function tryJoin(
  asking: JoinTarget,
  seeker: JoiningNode,
): Promise<JoinResult | JoinProblems> {
  const { answers, problems } = await queryMembers(asking);
  const cluster = answers[0]?.cluster;
  if (cluster === undefined) return { problems };
  const { clusterId } = cluster;
  if (answers.some((each) => each.cluster.clusterId !== clusterId)) {
    throw new ConfigError('the addresses in --join belong to different clusters');
  }
  const place = findExistingMember(cluster, seeker);
  if (place !== undefined) return place;
  await seeker.beforeAdmission(cluster);
  const { host, peerPort: port } = seeker.own;
  const delays: string[] = [];
  for (const { member } of answers) {
    const at = { host: member.host, port: member.peerPort };
    const { kind, text } = await requestJoin(at, asking, { clusterId, host, port });
    if (kind === 'admitted') {
      const admission = JSON.parse(text) as Admitted;
      const { id, roster: membership } = admission.admission;
      return { id, clusterId, roster: membership, ...admission };
    }
    if (kind === 'refused')
      throw new ConfigError(`${addressOf(member)} rejected this node: ${text}`);
    delays.push(`${addressOf(member)} cannot admit this node now: ${text}`);
  }
  return { problems: delays };
}

/** A member's response to a node that it has admitted. */
export interface Admitted {
  readonly admission: Admission;
  /** The founding members of the cluster. */
  readonly members: ClusterConfig['members'];
}

function findExistingMember(
  cluster: ClusterConfig,
  { own, id }: JoiningNode,
): JoinResult | undefined {
  const member = membersOf(cluster).find((each) => addressOf(each) === addressOf(own));
  if (id !== undefined && member?.id !== id) {
    throw new ConfigError(`cluster ${cluster.clusterId} has no node ${id} at ${addressOf(own)}`);
  }
  if (member === undefined) return undefined;
  const isLeaving = cluster.roster !== undefined && nodeIn(cluster.roster, member.id)?.isLeaving;
  if (isLeaving === true && id === undefined) {
    throw new ConfigError(
      `${addressOf(own)} is the address of node ${member.id}, which is being decommissioned: ` +
        'use a different --peer-port, or wait until that node has been removed',
    );
  }
  return { ...cluster, id: member.id };
}
