/**
 * May nodes speak without certificates? On one host, yes. Over a network whoever reaches a peer port could read and change
 * all data, so an operator either gives certificates or says that nobody else is there.
 *
 * Clusters that were born before there were certificates, and the scripts that start them, have said neither: they go on,
 * and say what is missing wherever an operator may look. But what has had certificates never goes without by accident.
 */
import { isOwnMachine } from '../base/ip-address.ts';
import type { NodeAddress } from '../../cluster/membership/roster.ts';
import type { NodeSettings } from './config.ts';
import { ConfigError } from './config.ts';

type Trust = Pick<NodeSettings, 'certs' | 'isNetworkInsecure'>;

const DANGER =
  'whoever reaches the peer ports can read and change all data, for nodes speak over the network without certificates';
const REMEDY =
  'make some with "quorate cert" and start all nodes with --certs DIR, or say with --insecure-network on that nobody else is on this network';

/** Sentences for people, wherever an operator may look. */
export function networkWarnings(members: readonly NodeAddress[], trust: Trust): readonly string[] {
  return isOpen(members, trust) ? [`${DANGER}: ${REMEDY}`] : [];
}

/** `before`: as the node was started the last time. Throws `ConfigError`. */
export function checkNetworkTrust(
  members: readonly NodeAddress[],
  trust: Trust,
  before: Trust | undefined,
): void {
  if (before?.certs === undefined || !isOpen(members, trust)) return;
  throw new ConfigError(`this node has had certificates, and is not started without: ${REMEDY}`);
}

function isOpen(members: readonly NodeAddress[], { certs, isNetworkInsecure }: Trust): boolean {
  if (certs !== undefined || isNetworkInsecure || members.length === 1) return false;
  return !members.every(({ host }) => isOwnMachine(host));
}
