/**
 * The flags that change a node's settings. `start` accepts them, and `demo` passes them to every node. A setting whose
 * flag is omitted keeps its value from `node.json`.
 */
import path from 'node:path';
import { MECHANISMS } from '../../../base/contention/mechanisms.ts';
import { readLocality } from '../../../base/kv/locality.ts';
import type { NodeSettings } from '../../app/node/config.ts';
import {
  DEFAULT_MEMORY_BYTES,
  MIN_MEMORY_BYTES,
  formatSize,
  parseSize,
  sharesOf,
} from '../../app/node/memory-shares.ts';
import {
  ConfigError,
  DEFAULT_SETTINGS,
  DEFER_NEVER,
  RAFT_BATCH_MAX,
  RAFT_PIPELINE_MAX,
} from '../../app/node/config.ts';
import type { BackupStoreValues } from './backup-flags.ts';
import { BACKUP_STORE_FLAGS, backupSettingsOf } from './backup-flags.ts';
import type { Flags } from '../../app/flags/definition.ts';
import { SHORTCUTS } from '../../../base/shortcuts.ts';

const onOff = (isOn: boolean): string => (isOn ? 'on' : 'off');
const inSeconds = (ms: number): string => String(ms / 1000);

/** These flags only have a `shownDefault`: a default that the parser applied would overwrite the saved value. */
export const SETTING_FLAGS = {
  memory: {
    value: 'size',
    description: `Memory budget of each node, such as \`4GiB\`. The minimum is ${formatSize(MIN_MEMORY_BYTES)}.`,
    shownDefault: `${formatSize(DEFAULT_MEMORY_BYTES)}, or a share of the container's limit`,
  },
  'etcd-database': {
    value: 'name',
    description: 'Database whose keys `--etcd-port` serves. Use the same one on all nodes.',
    shownDefault: 'postgres',
  },
  certs: {
    value: 'dir|off',
    description: "Directory with the node's TLS certificates, from `quorate cert`.",
    shownDefault: 'off',
  },
  locality: {
    value: 'labels|off',
    description:
      'Location of the node, from the largest unit to the smallest, such as `region=eu,zone=a`. A table can prefer ' +
      'leaders in a location with `LEADER PREFERENCE`.',
    shownDefault: 'off',
  },
  reads: {
    value: 'lease|quorum',
    description:
      'With `lease`, a leader answers reads without asking a majority. That is faster, but a paused virtual machine ' +
      'can then return stale rows and sequence numbers.',
    shownDefault: 'quorum',
  },
  retention: {
    value: 'seconds',
    description:
      'Maximum time that old row versions are kept for open transactions that may still read them.',
    shownDefault: inSeconds(DEFAULT_SETTINGS.retentionMs),
  },
  history: {
    value: 'seconds',
    description:
      'How long old row versions are kept for `AS OF SYSTEM TIME`, even if no open transaction needs them. Updated ' +
      'and deleted rows use disk space for this long.',
    shownDefault: inSeconds(DEFAULT_SETTINGS.historyMs),
  },
  'feed-retention': {
    value: 'seconds',
    description:
      'How long old row versions are kept for a backup or a replication slot that makes no progress. A grace period ' +
      'of one twelfth is added. Set it to at least the interval between incremental backups, and to the same value ' +
      'on all nodes.',
    shownDefault: inSeconds(DEFAULT_SETTINGS.feedRetentionMs),
  },
  'defer-updates': {
    value: 'on|off',
    description:
      'Defer updates of contended rows until the commit. With `off`, an UPDATE in a transaction block always locks ' +
      'its row immediately.',
    shownDefault: onOff(DEFAULT_SETTINGS.deferAfterWaits !== DEFER_NEVER),
  },
  autovacuum: {
    value: 'on|off',
    description: 'Let this node analyze tables automatically.',
    shownDefault: onOff(DEFAULT_SETTINGS.autovacuum),
  },
  'self-repair': {
    value: 'on|off',
    description:
      'Rebuild damaged data from the other nodes automatically. With `off`, the node exits and needs `quorate rebuild`.',
    shownDefault: onOff(DEFAULT_SETTINGS.selfRepair),
  },
  'auto-finalize': {
    value: 'on|off',
    description:
      'Finalize an upgrade once all nodes run the new version. With `off` on any node, nodes can return to the ' +
      'previous version until you run `quorate upgrade finalize`.',
    shownDefault: onOff(DEFAULT_SETTINGS.autoFinalize),
  },
  'auto-split': {
    value: 'on|off',
    description: 'Split and merge ranges automatically.',
    shownDefault: onOff(DEFAULT_SETTINGS.autoSplit),
  },
  'range-size': {
    value: 'size',
    description:
      'Size above which a range is split, at least 1MiB. Without this flag, several tables stay in one range up to 512MiB, unless there are more nodes than replicas.',
    shownDefault: formatSize(DEFAULT_SETTINGS.rangeBytes),
  },
  'merge-after': {
    value: 'seconds',
    description: 'How long small adjacent ranges must be idle before they are merged.',
    shownDefault: inSeconds(DEFAULT_SETTINGS.mergeAfterMs),
  },
  'dead-after': {
    value: 'seconds',
    description:
      "How long a node may be unreachable before its replicas are rebuilt on other nodes. The value on range 1's " +
      'leader applies, so give all nodes the same value.',
    shownDefault: inSeconds(DEFAULT_SETTINGS.deadAfterMs),
  },
  ...BACKUP_STORE_FLAGS,
  'raft-batch': {
    value: 'on|off|n',
    description:
      'For benchmarks: maximum entries in one Raft append, and of one range in one log sync. ' +
      `\`on\` is ${DEFAULT_SETTINGS.raftBatch}. \`off\` is 1, and also stops batching for followers outside the quorum.`,
    shownDefault: 'on',
  },
  'raft-pipeline': {
    value: 'on|off|n',
    description:
      `For benchmarks: maximum appends in flight to one follower, up to ${RAFT_PIPELINE_MAX}. ` +
      `\`on\` is ${DEFAULT_SETTINGS.raftPipeline}. \`off\` is 1, so each append waits for the previous reply.`,
    shownDefault: 'on',
  },
  'group-commit': {
    value: 'on|off',
    description:
      'For benchmarks: write the log entries of all ranges with one write and one sync. With `off`, each append has ' +
      'its own.',
    shownDefault: onOff(DEFAULT_SETTINGS.groupCommit),
  },
  'contention-off': {
    value: 'name,...|none',
    description: `For benchmarks: mechanisms against contention to switch off, out of ${MECHANISMS.join(', ')}.`,
    shownDefault: 'none',
  },
  'shortcuts-off': {
    value: 'name,...|none',
    description: `For benchmarks: shortcuts of the transaction protocol to switch off, out of ${SHORTCUTS.join(', ')}.`,
    shownDefault: 'none',
  },
} as const satisfies Flags;

const RANGE_BYTES_MIN = 1 << 20;

type SettingFlag = Exclude<keyof typeof SETTING_FLAGS, keyof BackupStoreValues>;
export type SettingValues = BackupStoreValues & {
  readonly [flag in SettingFlag]?: string | undefined;
};

/** Converts flag values to settings. Throws `ConfigError` for an invalid value. */
export function settingsOf(values: SettingValues): Partial<NodeSettings> {
  const { reads } = values;
  if (reads !== undefined && reads !== 'lease' && reads !== 'quorum') {
    throw new ConfigError('--reads takes lease or quorum');
  }
  const { raftBatch: usualBatch, raftPipeline: usualPipeline } = DEFAULT_SETTINGS;
  const raftBatch = limitOf(values, 'raft-batch', usualBatch, RAFT_BATCH_MAX);
  const raftPipeline = limitOf(values, 'raft-pipeline', usualPipeline, RAFT_PIPELINE_MAX);
  const groupCommit = switchOf(values, 'group-commit');
  const autovacuum = switchOf(values, 'autovacuum');
  const selfRepair = switchOf(values, 'self-repair');
  const autoFinalize = switchOf(values, 'auto-finalize');
  const isDeferring = switchOf(values, 'defer-updates');
  const deferAfterWaits = isDeferring === true ? DEFAULT_SETTINGS.deferAfterWaits : DEFER_NEVER;
  const retentionMs = millisecondsOf(values, 'retention', 1);
  const historyMs = millisecondsOf(values, 'history', 0);
  const feedRetentionMs = millisecondsOf(values, 'feed-retention', 1);
  return {
    ...(reads === undefined ? {} : { usesLeases: reads === 'lease' }),
    ...(raftBatch === undefined ? {} : { raftBatch }),
    ...(raftPipeline === undefined ? {} : { raftPipeline }),
    ...(groupCommit === undefined ? {} : { groupCommit }),
    ...(autovacuum === undefined ? {} : { autovacuum }),
    ...(selfRepair === undefined ? {} : { selfRepair }),
    ...(autoFinalize === undefined ? {} : { autoFinalize }),
    ...(isDeferring === undefined ? {} : { deferAfterWaits }),
    ...(retentionMs === undefined ? {} : { retentionMs }),
    ...(historyMs === undefined ? {} : { historyMs }),
    ...(feedRetentionMs === undefined ? {} : { feedRetentionMs }),
    ...switchedOff(values),
    ...memoryOf(values),
    ...etcdDatabaseOf(values),
    ...certsOf(values),
    ...localityOf(values),
    ...placementOf(values),
    ...backupSettingsOf(values),
  };
}

function placementOf(values: SettingValues): Partial<NodeSettings> {
  const autoSplit = switchOf(values, 'auto-split');
  const deadAfterMs = millisecondsOf(values, 'dead-after', 1);
  const mergeAfterMs = millisecondsOf(values, 'merge-after', 1);
  const { 'range-size': size } = values;
  const rangeBytes = size === undefined ? undefined : (parseSize(size) ?? 0);
  if (rangeBytes !== undefined && rangeBytes < RANGE_BYTES_MIN) {
    throw new ConfigError(`--range-size takes a size of 1MiB or more, not "${size}"`);
  }
  return {
    ...(autoSplit === undefined ? {} : { autoSplit }),
    ...(rangeBytes === undefined ? {} : { rangeBytes, keepsTablesTogether: false }),
    ...(mergeAfterMs === undefined ? {} : { mergeAfterMs }),
    ...(deadAfterMs === undefined ? {} : { deadAfterMs }),
  };
}

function millisecondsOf(
  values: SettingValues,
  flag: 'retention' | 'history' | 'feed-retention' | 'merge-after' | 'dead-after',
  min: number,
): number | undefined {
  const { [flag]: text } = values;
  if (text === undefined) return undefined;
  const seconds = text.trim() === '' ? Number.NaN : Number(text);
  if (Number.isSafeInteger(seconds) && seconds >= min) return seconds * 1000;
  throw new ConfigError(`--${flag} takes a number of seconds`);
}

/** Converts parsed flags back into command-line arguments for another process. */
export function argumentsOf<Name extends string>(
  flags: Readonly<Record<Name, unknown>>,
  values: { readonly [name in NoInfer<Name>]?: string | readonly string[] | undefined },
): string[] {
  return (Object.keys(flags) as Name[]).flatMap((flag) => {
    const given: string | readonly string[] = values[flag] ?? [];
    const all = typeof given === 'string' ? [given] : given;
    return all.flatMap((value) => [`--${flag}`, value]);
  });
}

function etcdDatabaseOf({ 'etcd-database': etcdDatabase }: SettingValues): Partial<NodeSettings> {
  if (etcdDatabase === '') throw new ConfigError('--etcd-database takes the name of a database');
  return etcdDatabase === undefined ? {} : { etcdDatabase };
}

/** Parses `--certs`. The value `off` clears the saved setting. */
function certsOf({ certs }: SettingValues): Partial<NodeSettings> {
  if (certs === undefined) return {};
  if (certs === '') throw new ConfigError('--certs takes a directory, or off');
  return { certs: certs === 'off' ? undefined : path.resolve(certs) };
}

/** Parses `--locality`. The value `off` clears the saved setting. */
function localityOf({ locality }: SettingValues): Partial<NodeSettings> {
  if (locality === undefined) return {};
  if (locality === 'off') return { locality: undefined };
  const reading = readLocality(locality);
  if ('locality' in reading) return reading;
  throw new ConfigError(
    `--locality takes labels from large to small, such as region=eu,zone=a, or off: ${reading.problem}`,
  );
}

function switchedOff(values: SettingValues): Partial<NodeSettings> {
  const { 'contention-off': contention, 'shortcuts-off': shortcuts } = values;
  return {
    ...(contention === undefined
      ? {}
      : { contentionOff: namesOf('--contention-off', contention, MECHANISMS) }),
    ...(shortcuts === undefined
      ? {}
      : { shortcutsOff: namesOf('--shortcuts-off', shortcuts, SHORTCUTS) }),
  };
}

function namesOf<Name extends string>(
  flag: string,
  list: string,
  known: readonly Name[],
): Name[] | undefined {
  if (list === 'none') return undefined;
  return list.split(',').map((name) => {
    const found = known.find((each) => each === name);
    if (found !== undefined) return found;
    throw new ConfigError(`${flag} takes none or some of ${known.join(', ')}, not "${name}"`);
  });
}

function memoryOf({ memory }: SettingValues): Partial<NodeSettings> {
  if (memory === undefined) return {};
  const memoryBytes = parseSize(memory);
  if (memoryBytes === undefined) {
    throw new ConfigError(`--memory takes a size such as 512MiB or 2GiB, not "${memory}"`);
  }
  if (memoryBytes < MIN_MEMORY_BYTES) {
    const least = formatSize(MIN_MEMORY_BYTES);
    throw new ConfigError(`--memory ${memory} is too small: a node needs at least ${least}`);
  }
  return { memoryBytes, ...sharesOf(memoryBytes) };
}

export function switchOf<Flag extends string>(
  values: { readonly [flag in Flag]?: string | undefined },
  flag: Flag,
): boolean | undefined {
  const value = values[flag];
  if (value === undefined) return undefined;
  if (value !== 'on' && value !== 'off') throw new ConfigError(`--${flag} takes on or off`);
  return value === 'on';
}

/** Parses a limit flag: a number, `on` for the default limit, or `off` for a limit of 1. */
function limitOf(
  values: SettingValues,
  flag: SettingFlag,
  usual: number,
  max: number,
): number | undefined {
  const value = values[flag];
  if (value === undefined) return undefined;
  if (value === 'on') return usual;
  const limit = value === 'off' ? 1 : Number(value);
  if (Number.isSafeInteger(limit) && limit >= 1 && limit <= max) return limit;
  throw new ConfigError(
    `--${flag} takes on, off or a whole number from 1 to ${max}, not "${value}"`,
  );
}
