/**
 * Decides whether nodes may communicate without TLS certificates. On a single host they may (peer-user.ts). On a
 * network, anyone who reaches a peer port could read and change all data, so the operator must either provide
 * certificates or declare the network trusted.
 *
 * Clusters that earlier releases started with neither keep running, with a warning. Any other node refuses to start
 * that way, so that it cannot become insecure by accident.
 */
import { isOwnMachine } from '../../../base/ip-address.ts';
import type { NodeAddress } from '../../../cluster/membership/membership-record.ts';
import type { NodeSettings } from './config.ts';
import { ConfigError } from './config.ts';

type Trust = Pick<NodeSettings, 'certs' | 'isNetworkInsecure'>;

const DANGER =
  'the nodes communicate without certificates, so anyone who can reach the peer ports can read and change all data';
const REMEDY =
  'create certificates with "quorate cert" and start all nodes with --certs DIR, or use --insecure-network on if the network is trusted';

/** Returns a warning for the operator if peer traffic crosses an untrusted network without certificates. */
export function networkWarnings(members: readonly NodeAddress[], trust: Trust): readonly string[] {
  return isExposed(members, trust) ? [`${DANGER}: ${REMEDY}`] : [];
}

/**
 * Throws `ConfigError` if the node would be exposed, unless its previous start (`before`) was already on a network
 * without certificates.
 */
export function checkNetworkTrust(
  members: readonly NodeAddress[],
  trust: Trust,
  before: { readonly members: readonly NodeAddress[]; readonly trust: Trust } | undefined,
): void {
  if (!isExposed(members, trust)) return;
  if (before?.trust.certs !== undefined) {
    throw new ConfigError(
      `this node previously used certificates, and refuses to start without them: ${REMEDY}`,
    );
  }
  if (before === undefined || !usesNetwork(before.members))
    throw new ConfigError(`${DANGER}: ${REMEDY}`);
}

function isExposed(members: readonly NodeAddress[], { certs, isNetworkInsecure }: Trust): boolean {
  return certs === undefined && !isNetworkInsecure && usesNetwork(members);
}

function usesNetwork(members: readonly NodeAddress[]): boolean {
  return members.length > 1 && !members.every(({ host }) => isOwnMachine(host));
}
