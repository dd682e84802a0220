/**
 * Completes the options of a BACKUP statement from the location's job and its stored backups. Omitting an option never
 * turns encryption off, and never shortens a retention that was set.
 */
import type { Archive } from '../../../storage/backup/archive.ts';
import type { Chain } from '../../../storage/backup/chains.ts';
import { listChains } from '../../../storage/backup/chains.ts';
import { sourceOfChain } from '../../../storage/backup/names.ts';
import { storedKeepMs, storedKey } from '../../../storage/backup/stored-settings.ts';
import type { BackupRequest } from '../../../base/kv/backups.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import type { Job, JobSettings } from './job-rows.ts';
import { chainKeysOf, lastKeepOf } from './job-rows.ts';

const DAY_MS = 86_400_000;
const FULL_EVERY_MS = DAY_MS;
const KEEP_MS = 14 * DAY_MS;

const CHOOSE_KEY_HINT =
  'Name a key with the option "key", or give the option "unencrypted" to write without one.';

export interface ChosenSettings {
  readonly settings: JobSettings;
  readonly notices: string[];
  readonly warnings: string[];
}

/** `before` is the location's row, and `source` identifies this cluster if it has ever taken a backup. */
export async function settingsFor(
  archive: Archive,
  asked: BackupRequest,
  before: Job | undefined,
  source: string | undefined,
): Promise<ChosenSettings> {
  const { location } = archive.store;
  const { kind, isRestricted = false, isUnencrypted = false } = asked;
  if (asked.key !== undefined && !isRestricted) await archive.ports.key(asked.key);
  const running = before?.state === 'active' ? before : undefined;
  const chains = running === undefined ? await listChains(archive) : [];
  const [notices, warnings]: [string[], string[]] = [[], []];
  if (
    before === undefined &&
    chains.some((each) => each.isEstablished && sourceOfChain(each.name) !== source)
  ) {
    warnings.push(
      `"${location}" also holds backups of another cluster, which this cluster will neither change nor expire`,
    );
  }

  const keepsKey = isRestricted || (asked.key === undefined && !isUnencrypted);
  const key = keepsKey ? await keyOfLocation(archive, chains, before, kind) : asked.key;
  if (keepsKey && key !== undefined && key !== before?.key)
    notices.push(
      `encrypted the backup with key "${key}", like the earlier backups in "${location}"`,
    );

  const setKeepMs = (before && lastKeepOf(before)) ?? (await storedKeepMs(archive, chains, source));
  if (isRestricted) checkRestricted(asked, key, setKeepMs);
  const lastKeepMs = isRestricted ? setKeepMs : (asked.keepMs ?? setKeepMs);
  if (kind !== 'continuous')
    return { settings: { kind, key, keepMs: asked.keepMs, lastKeepMs }, notices, warnings };
  const fullEveryMs = asked.fullEveryMs ?? running?.fullEveryMs ?? FULL_EVERY_MS;
  const keepMs = asked.keepMs ?? running?.keepMs ?? Math.max(KEEP_MS, setKeepMs ?? 0);
  return { settings: { kind, key, fullEveryMs, keepMs, lastKeepMs: keepMs }, notices, warnings };
}

/** Returns undefined only if the location has no encrypted backup, or if its continuous job runs without a key. */
async function keyOfLocation(
  archive: Archive,
  chains: readonly Chain[],
  before: Job | undefined,
  kind: BackupRequest['kind'],
): Promise<string | undefined> {
  const { location } = archive.store;
  // The two differ after a standalone backup with another key, which must not end the chain.
  const [ofJob, ofChain] = [
    before?.key,
    before?.state === 'active' ? undefined : before?.chain?.key,
  ];
  let name =
    kind === 'incremental' || kind === 'continuous' ? (ofChain ?? ofJob) : (ofJob ?? ofChain);
  if (name === undefined) {
    const stored = await storedKey(archive, chains, chainKeysOf(before));
    if (stored.isUncertain) {
      const message = `cannot tell whether the backups in "${location}" are encrypted, because the newest one is unreadable`;
      throw new BackupError('wrong_key', message, CHOOSE_KEY_HINT);
    }
    name = stored.name;
  }
  if (name === undefined) return undefined;
  try {
    await archive.ports.key(name);
    return name;
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    const message = `the backups in "${location}" are encrypted, but ${error.message}`;
    throw new BackupError(error.code, message, `${error.hint} ${CHOOSE_KEY_HINT}`);
  }
}

/** A role that is not a superuser must not expose or remove backups, or leave a job that outlives its privilege. */
function checkRestricted(
  asked: BackupRequest,
  key: string | undefined,
  keepMs: number | undefined,
): void {
  const refuse = (what: string, option: string): never => {
    throw new BackupError(
      'not_allowed',
      `must be superuser to ${what}`,
      `Omit the option "${option}".`,
    );
  };
  if (asked.kind === 'continuous') refuse('start or change a continuous backup', 'continuous');
  if (asked.isUnencrypted === true) refuse('turn off the encryption of backups', 'unencrypted');
  if (asked.key !== undefined && asked.key !== key)
    refuse('change the key of a backup location', 'key');
  if (asked.keepMs !== undefined && asked.keepMs < (keepMs ?? Infinity))
    refuse('shorten the retention of a backup location', 'keep');
}
