/** What `demo` and `start --nodes-per-host` tell the supervisor, and the parsing of the flags that both have. */
import type { ListenAddress } from '../../../../base/env/sockets.ts';
import { ConfigError } from '../../node/config.ts';
import type { ListenConfig } from '../../node/listen-addresses.ts';
import { listenAddressesOf } from '../../node/listen-addresses.ts';
import type { HostSettings } from '../directory/host-file.ts';
import type { HostNode } from '../directory/host-nodes.ts';

export interface HostOptions extends HostSettings {
  readonly dataDir: string;
  /**
   * The host and the settings that decide where the nodes listen for SQL clients. The shared port listens there too.
   */
  readonly listening: Omit<ListenConfig, 'sqlPort'>;
  /** Delay before restarting a node that has exited. 0 means that the node stays down. */
  readonly restartAfterMs: number;
  /** The nodes that run on this host. */
  readonly nodes: readonly HostNode[];
  /** The cluster's founding members, in the format of `--init-nodes`. */
  readonly members: string;
  /** If undefined, the id stored in the data directory is used. It is generated at the first start. */
  readonly clusterId: string | undefined;
  /** Command-line arguments passed to every node. */
  readonly passOn: readonly string[];
  /** The value of `--memory`. If undefined, each node keeps its saved setting or the default. */
  readonly memoryBytes: number | undefined;
  /**
   * If true, the supervisor stops when no node is ready within a minute. If false, it keeps waiting, because other
   * hosts may be down.
   */
  readonly isGivingUp: boolean;
  /** Messages printed once, before the nodes are started. */
  readonly notes: readonly string[];
  /**
   * The address of the demo's web console, where port 0 means any free port. Faults can be injected only if this is
   * set.
   */
  readonly console?: { readonly host: string; readonly port: number };
}

export function sharedAddressesOf({
  sharedPort,
  listening,
}: HostOptions): readonly ListenAddress[] {
  return typeof sharedPort === 'number'
    ? listenAddressesOf({ ...listening, sqlPort: sharedPort })
    : [];
}

export function intOf(name: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  throw new ConfigError(`--${name} takes a whole number from ${min} to ${max}, not "${text}"`);
}

/** Parses `--shared-port`. An omitted flag keeps its saved value. */
export function sharedPortOf(
  flag: string | undefined,
  saved: HostSettings,
): HostSettings['sharedPort'] {
  if (flag === undefined) return saved.sharedPort;
  return flag === 'off' ? flag : intOf('shared-port', flag, 1, 65535);
}
