/**
 * Decides whether a caller may use the SQL prompt at all. The prompt must not open a path to SQL that the operator has
 * closed by means other than the authentication rules, such as `--listen`.
 */
import type { ListenConfig } from '../../node/listen-addresses.ts';
import { listenAddressesOf, reachableFromOutside } from '../../node/listen-addresses.ts';
import type { Caller } from '../calls.ts';

export function whyNoPrompt(
  config: ListenConfig,
  { isOwnMachine, isForwarded }: Caller,
): string | undefined {
  if (config.settings.consoleSql === 'off')
    return 'the SQL prompt is disabled: this node runs with --console-sql off';
  if (isOwnMachine && isForwarded) {
    return 'the SQL prompt is not available through a proxy on this machine, because all its clients would be trusted as local';
  }
  if (!listenAddressesOf(config).some((address) => 'host' in address)) {
    return 'the SQL prompt is disabled: this node does not accept SQL connections over a network (see --listen)';
  }
  if (!isOwnMachine && reachableFromOutside(config) === undefined) {
    return 'the SQL prompt is local only: this node does not accept SQL connections from other machines (see --listen)';
  }
  return undefined;
}
