/**
 * Finds and runs pg_dump. Its archive is turned into SQL by pg_restore, because only an archive records completely
 * which objects depend on which.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { FENCE_NAME } from '../relations.ts';
import { MigrationError } from '../server.ts';

const DUMP_MAX_BYTES = 256 << 20;
const LOCK_WAIT_MS = 60_000;
/** By default, libpq takes two hours to notice that the server's machine has vanished. */
const CONNECTION_LIMITS =
  'connect_timeout=15 keepalives_idle=20 keepalives_interval=1 keepalives_count=10';

/** Directories with one installation for each version, as Debian, Red Hat, Homebrew and Postgres.app create them. */
const INSTALLATIONS: readonly (readonly [parent: string, name: RegExp])[] = [
  ['/usr/lib/postgresql', /^\d+$/],
  ['/usr', /^pgsql-\d+$/],
  ['/usr/local', /^pgsql/],
  ['/opt/homebrew/opt', /^(?:postgresql|libpq)/],
  ['/usr/local/opt', /^(?:postgresql|libpq)/],
  ['/Applications/Postgres.app/Contents/Versions', /^\d+$/],
];

const run = promisify(execFile);

/** Returns the first pg_dump of at least `version`. `given` is the value of `--pg-dump`. */
export async function findPgDump(version: number, given: string | undefined): Promise<string> {
  const tooOld: string[] = [];
  for (const program of given === undefined ? candidates() : [given]) {
    const output = await run(program, ['--version']).catch(() => undefined);
    const [, found] = /^pg_dump \(PostgreSQL\) (\d+)/.exec(output?.stdout ?? '') ?? [];
    if (Number(found) >= version) return program;
    if (found !== undefined) tooOld.push(`${program} is version ${found}`);
  }
  const none = given === undefined ? 'none was found' : `${given} is not that program`;
  throw new MigrationError(
    `The schema needs pg_dump ${version} or newer, but ${tooOld.join(', ') || none}.`,
  );
}

function candidates(): string[] {
  const installed = INSTALLATIONS.flatMap(([parent, pattern]) =>
    (fs.existsSync(parent) ? fs.readdirSync(parent) : [])
      .filter((name) => pattern.test(name))
      .map((name) => path.join(parent, name, 'bin')),
  );
  const inPath = (process.env.PATH ?? '').split(path.delimiter).filter((dir) => dir !== '');
  const programs = [...inPath, ...installed].map((dir) => path.join(dir, 'pg_dump'));
  return [...new Set(programs)].filter((program) => fs.existsSync(program));
}

/** Returns the schema as a script, with a header before each object. */
export async function dumpSchema(
  pgDump: string,
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<Buffer> {
  const output = async (program: string, args: string[], input?: Buffer): Promise<Buffer> => {
    const options = { env, signal, encoding: 'buffer', maxBuffer: DUMP_MAX_BYTES } as const;
    const running = run(program, args, options);
    running.child.stdin?.on('error', () => {}).end(input);
    try {
      return (await running).stdout;
    } catch (error) {
      signal.throwIfAborted();
      const { stderr = '', message } = error as Error & { stderr?: Buffer };
      const [reason = message] = /^.*\berror: .*/m.exec(stderr.toString()) ?? [];
      throw new MigrationError(`${path.basename(program)} failed: ${reason}`);
    }
  };
  const archive = await output(pgDump, [
    '--schema-only',
    '--format=custom',
    '--encoding=UTF8',
    '--no-publications',
    '--no-subscriptions',
    `--exclude-schema=${FENCE_NAME}`,
    '--no-password',
    `--dbname=${CONNECTION_LIMITS}`,
    `--lock-wait-timeout=${LOCK_WAIT_MS}`,
  ]);
  const pgRestore = pgDump.replace(/pg_dump(?=[^/\\]*$)/, 'pg_restore');
  return output(pgRestore, ['--verbose', '--no-tablespaces', '--file=-'], archive);
}
