/**
 * Answers the requests of nodes that want to join the cluster, or that do not yet know that they are members. The
 * client side is in query-members.ts.
 */
import type { NodeAddress } from '../../../../cluster/membership/membership-record.ts';
import { isOwnMachine } from '../../../../base/ip-address.ts';
import type { Logger } from '../../../../base/env/env.ts';
import type {
  JoinRequest,
  Cluster,
  JoinHandler,
  JoinResponse,
} from '../../../../base/env/node/peers/join-protocol.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import { MembershipError } from '../../../../base/kv/membership-error.ts';
import type { NodeConfig } from '../../node/config.ts';
import { addressOf, formatMembers, membersOf } from '../../node/members.ts';
import { networkWarnings } from '../../node/network-trust.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';
import type { Admitted } from './query-members.ts';

interface JoinHandlerPorts {
  readonly log: Logger;
  /** Returns the node's configuration, including the newest membership record. */
  readonly config: () => NodeConfig;
  readonly node: () => Pick<QuorateNode, 'isReady' | 'join'> | undefined;
}

export class NodeJoinHandler implements JoinHandler {
  readonly #ports: JoinHandlerPorts;
  /** Nodes are admitted one at a time. Other applicants are told to retry. */
  #isAdmitting = false;

  constructor(ports: JoinHandlerPorts) {
    this.#ports = ports;
  }

  cluster(): Cluster {
    const { clusterId: id, members, roster: membership } = this.#ports.config();
    const founders = formatMembers(members);
    return { id, founders, roster: membership === undefined ? '' : JSON.stringify(membership) };
  }

  async admit({ host, port: peerPort }: JoinRequest): Promise<JoinResponse> {
    const address = { host, peerPort };
    const config = this.#ports.config();
    const problem = addressProblem(address, config);
    if (problem !== undefined) return { kind: 'refused', text: problem };
    const node = this.#ports.node();
    if (node?.isReady !== true) return { kind: 'later', text: 'it is not ready' };
    if (this.#isAdmitting) return { kind: 'later', text: 'another node is joining' };
    this.#isAdmitting = true;
    try {
      const admitted: Admitted = { admission: await node.join(address), members: config.members };
      const fields = { id: admitted.admission.id, address: addressOf(address) };
      this.#ports.log.info(fields, 'member: admitted a node');
      return { kind: 'admitted', text: JSON.stringify(admitted) };
    } catch (error) {
      if (error instanceof KvError) return { kind: 'later', text: error.message };
      if (!(error instanceof MembershipError)) throw error;
      // The node may have been admitted by an earlier request whose response was lost. It then finds itself in the
      // membership record when it retries.
      const members = membersOf(this.#ports.config());
      const isMember = members.some((each) => addressOf(each) === addressOf(address));
      return { kind: isMember ? 'later' : 'refused', text: error.message };
    } finally {
      this.#isAdmitting = false;
    }
  }
}

function addressProblem(address: NodeAddress, config: NodeConfig): string | undefined {
  const members = membersOf(config);
  if (isOwnMachine(address.host) && !members.every(({ host }) => isOwnMachine(host))) {
    return `members on other machines cannot reach it at ${address.host}: specify a reachable address with --host`;
  }
  const [danger] = networkWarnings([...members, address], config.settings);
  return danger;
}
