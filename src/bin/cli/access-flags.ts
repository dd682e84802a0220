/**
 * The flags of `quorate start` that control where the node listens and which SQL clients it accepts. `quorate demo` has
 * none of them, because its clusters are only for local users.
 */
import path from 'node:path';
import type { NodeSettings } from '../../app/node/config.ts';
import { ConfigError } from '../../app/node/config.ts';
import { parseListenAddress } from '../../app/node/listen-addresses.ts';
import type { Flags } from '../../app/flags/definition.ts';
import { switchOf } from './setting-flags.ts';

export const ACCESS_FLAGS = {
  listen: {
    value: 'address,...|off',
    description:
      'Where to accept SQL clients: addresses with an optional `:PORT`, and directories for Unix sockets. With ' +
      '`--nodes-per-host`, omit the ports. `off` restores the default.',
    shownDefault: '--host',
    isRepeatable: true,
  },
  hba: {
    value: 'file|off',
    description:
      'File with the client authentication rules, in the format of `pg_hba.conf`. `off` restores the default.',
    shownDefault: 'hba.conf in the data directory, or built-in rules',
  },
  'insecure-network': {
    value: 'on|off',
    description:
      'Allow remote clients, and nodes of any host or user, to connect without certificates. Use it only on a fully trusted network.',
    shownDefault: 'off',
  },
  'console-sql': {
    value: 'mode',
    description:
      "Access to the console's SQL prompt. `password` requires one even from local clients, `trust` applies only the " +
      'authentication rules (as in a demo), and `off` disables the prompt.',
    shownDefault: 'password',
  },
} as const satisfies Flags;

export interface AccessValues {
  readonly listen?: readonly string[] | undefined;
  readonly hba?: string | undefined;
  readonly 'insecure-network'?: string | undefined;
  readonly 'console-sql'?: string | undefined;
}

export function accessSettingsOf(values: AccessValues): Partial<NodeSettings> {
  const { hba } = values;
  if (hba === '') throw new ConfigError('--hba takes a file, or off');
  const isNetworkInsecure = switchOf(values, 'insecure-network');
  return {
    ...listenOf(values),
    ...consoleSqlOf(values),
    ...(hba === undefined ? {} : { hbaFile: hba === 'off' ? undefined : path.resolve(hba) }),
    ...(isNetworkInsecure === undefined ? {} : { isNetworkInsecure }),
  };
}

function consoleSqlOf({ 'console-sql': consoleSql }: AccessValues): Partial<NodeSettings> {
  if (consoleSql === undefined) return {};
  if (consoleSql === 'password' || consoleSql === 'trust' || consoleSql === 'off')
    return { consoleSql };
  throw new ConfigError(`--console-sql takes password, trust or off, not "${consoleSql}"`);
}

function listenOf({ listen }: AccessValues): Partial<NodeSettings> {
  if (listen === undefined) return {};
  if (listen.join() === 'off') return { listen: undefined };
  const addresses = listen
    .flatMap((text) => text.split(','))
    .map((text) => (/^\.{0,2}\//.test(text) ? path.resolve(text) : text.trim()));
  // Validate the addresses now to report errors early. The port number is irrelevant here.
  for (const text of addresses) parseListenAddress(text, 1);
  return { listen: addresses };
}
