/**
 * `quorate migrate`: connects to both databases, and runs one step of a migration (docs/guide/migrating.md). The work
 * is done in src/app/migrate.
 */
import process from 'node:process';
import type { ConnectionParameters } from '../../app/client/connection-parameters.ts';
import { ProgressLine } from '../../app/terminal/progress-line.ts';
import { ConfigError } from '../../app/node/config.ts';
import type { CutOverFlags, MigrateFlags, StartFlags } from '../cli/migrate-commands.ts';
import { parametersIn } from './connect/cluster-name.ts';
import { Interruption } from './interruption.ts';
import { printableLines } from '../../app/terminal/output.ts';
import { formatFindings } from '../../app/migrate/check/findings.ts';
import { checkOtherMigrations } from '../../app/migrate/check/server-checks.ts';
import { cutOver } from '../../app/migrate/cut-over.ts';
import { abandon, finish } from '../../app/migrate/end.ts';
import { Endpoint } from './connect/migration-endpoint.ts';
import type { Migration } from '../../app/migrate/migration.ts';
import { waitUntil } from '../../app/migrate/migration.ts';
import type { MigrationRecord } from '../../app/migrate/record.ts';
import { findRecord, requireRecord } from '../../app/migrate/record.ts';
import type { ServerName } from '../../app/migrate/server.ts';
import { MigrationError, Server } from '../../app/migrate/server.ts';
import { refresh, start, verifyAgain } from '../../app/migrate/start.ts';
import { showStatus } from '../../app/migrate/status.ts';

/** The advisory lock in Quorate that admits one command at a time. It spells `migrate`. */
const LOCK_KEY = 0x6d_69_67_72_61_74_65n;
/** A command that was killed releases the lock a moment later. */
const LOCK_WAIT_MS = 2000;

type Step = (migration: Migration) => Promise<void>;

export function runStart(url: string, flags: StartFlags): Promise<number> {
  const step: Step = (migration) =>
    start(migration, {
      isCheckOnly: flags.check,
      pgDump: flags['pg-dump'],
      skip: flags.skip ?? [],
      accept: flags.accept ?? [],
      skipRows: flags['skip-rows'] ?? [],
    });
  return run(url, flags, flags.check ? step : exclusive(step));
}

export function runStatus(url: string, flags: MigrateFlags): Promise<number> {
  return run(url, flags, async (migration) =>
    showStatus(migration, await requireRecord(migration)),
  );
}

export function runVerify(url: string, flags: MigrateFlags): Promise<number> {
  return run(url, flags, withRecord(verifyAgain));
}

export function runRefresh(
  url: string,
  flags: MigrateFlags & Pick<StartFlags, 'skip-rows'>,
): Promise<number> {
  return run(
    url,
    flags,
    withRecord((migration, record) => refresh(migration, record, flags['skip-rows'] ?? [])),
  );
}

export function runCutOver(url: string, flags: CutOverFlags, to: ServerName): Promise<number> {
  const checksums = (['after', 'during', 'never'] as const).find(
    (each) => each === flags.checksums,
  );
  if (checksums === undefined) throw new ConfigError('--checksums takes after, during or never');
  const options = {
    to,
    checksums,
    replicatesBack: flags['replicate-back'],
    allowsReads: flags['allow-reads'],
    skipsLargeObjects: flags['skip-large-objects'],
    timeoutMs: flags.timeout * 1000,
    isUndo: flags.undo,
    onPause: flags['on-pause'],
    onSwitch: flags['on-switch'],
    onAbort: flags['on-abort'],
  };
  return run(
    url,
    flags,
    withRecord((migration, record) => cutOver(migration, record, options)),
  );
}

export function runFinish(url: string, flags: MigrateFlags): Promise<number> {
  return run(url, flags, ending(finish));
}

export function runAbandon(url: string, flags: MigrateFlags & { force: boolean }): Promise<number> {
  return run(
    url,
    flags,
    ending((migration, record) => abandon(migration, record, flags.force)),
  );
}

type RecordStep = (migration: Migration, record: MigrationRecord) => Promise<void>;

function withRecord(step: RecordStep): Step {
  return exclusive(async (migration) => step(migration, await requireRecord(migration)));
}

/** Succeeds without a migration, so that the step can be repeated. */
function ending(step: RecordStep): Step {
  return exclusive(async (migration) => {
    const record = await findRecord(migration);
    if (record !== undefined) return step(migration, record);
    migration.print(
      `There is no migration in the Quorate database "${await migration.quorate.databaseName()}".`,
    );
    const others = await checkOtherMigrations(migration.postgres);
    if (others.length > 0) migration.print(formatFindings(others));
  });
}

function exclusive(step: Step): Step {
  // The lock's session ignores Ctrl-C, because the step still has to clean up.
  return (migration) =>
    migration.quorate.withSession(new AbortController().signal, async (session) => {
      await waitUntil(migration.signal, async (waitedMs) => {
        if ((await session.value(`SELECT pg_try_advisory_lock(${LOCK_KEY})`)) === 't') return true;
        if (waitedMs < LOCK_WAIT_MS) return false;
        throw new MigrationError(
          'another "quorate migrate" is working on this database. Wait for it, or stop it.',
        );
      });
      await step(migration);
    });
}

async function run(url: string, flags: MigrateFlags, step: Step): Promise<number> {
  const endpoints = {
    PostgreSQL: Endpoint.ofPostgres(url, flags),
    Quorate: Endpoint.ofQuorate(flags),
  };
  const overridesIn = (flag: 'source-from-nodes' | 'cluster-from-source'): ConnectionParameters => {
    const text = flags[flag];
    return text === undefined ? {} : parametersIn(text, `--${flag}`);
  };
  const overrides = {
    PostgreSQL: overridesIn('source-from-nodes'),
    Quorate: overridesIn('cluster-from-source'),
  };
  const serverOf = (name: ServerName): Server =>
    new Server(name, (settings) => endpoints[name].connect(settings));
  const progress = new ProgressLine(process.stderr);
  const abort = new AbortController();
  const migration: Migration = {
    postgres: serverOf('PostgreSQL'),
    quorate: serverOf('Quorate'),
    signal: abort.signal,
    progress,
    print: (text) => {
      progress.clear();
      process.stdout.write(`${printableLines(text)}\n`);
    },
    connectionStringOf: (name) => endpoints[name].connectionString(overrides[name]),
    postgresEnvironment: () => endpoints.PostgreSQL.environment(),
  };
  const stop = (): void =>
    abort.abort(new MigrationError('interrupted. Run the command again to continue.'));
  const interruption = new Interruption(
    { cancel: () => Promise.resolve().then(stop), destroy: stop },
    (text) => progress.print(text),
  );
  try {
    await migration.postgres.run('');
    await step(migration);
    return 0;
  } catch (error) {
    if (!(error instanceof MigrationError)) throw error;
    progress.print(`quorate: ${printableLines(error.message)}`);
    return interruption.exitCode ?? 1;
  } finally {
    progress.clear();
    interruption.close();
    migration.postgres.disconnect();
    migration.quorate.disconnect();
  }
}
