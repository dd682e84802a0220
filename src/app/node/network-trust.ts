/**
 * Decides whether nodes may communicate without TLS certificates. On a single host they may. On a network, anyone who
 * reaches a peer port could read and change all data, so the operator must either provide certificates or declare the
 * network trusted.
 *
 * Clusters that predate certificate support, and their startup scripts, do neither. They keep running, with a warning.
 * But a node that last ran with certificates refuses to start without them, so that it cannot become insecure by
 * accident.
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
 * Throws `ConfigError` if the node had certificates at its previous start (`before`) and would now be exposed without
 * them.
 */
export function checkNetworkTrust(
  members: readonly NodeAddress[],
  trust: Trust,
  before: Trust | undefined,
): void {
  if (before?.certs === undefined || !isExposed(members, trust)) return;
  throw new ConfigError(
    `this node previously used certificates, and refuses to start without them: ${REMEDY}`,
  );
}

function isExposed(members: readonly NodeAddress[], { certs, isNetworkInsecure }: Trust): boolean {
  if (certs !== undefined || isNetworkInsecure || members.length === 1) return false;
  return !members.every(({ host }) => isOwnMachine(host));
}
