/** Runs the programs that connect through libpq, such as psql and pgbench. */
import process from 'node:process';
import type { Endpoint } from '../driver/target.ts';
import { runProgram } from './programs.ts';

export function libpqEnvironment({ options = '', environment }: Endpoint): NodeJS.ProcessEnv {
  return { ...process.env, PGSSLMODE: 'disable', PGOPTIONS: options, ...environment };
}

export function runClient(
  program: 'pgbench' | 'psql' | 'pg_dump' | 'pg_restore',
  endpoint: Endpoint,
  args: readonly string[],
  exitCodes?: readonly number[],
): Promise<string> {
  const { host, port, user, database } = endpoint;
  const where = ['-h', host, '-p', String(port), '-U', user];
  // Before version 17, pgbench's `-d` means `--debug`.
  const rest = program === 'pgbench' ? [...args, database] : ['-d', database, ...args];
  return runProgram(program, [...where, ...rest], { env: libpqEnvironment(endpoint) }, exitCodes);
}
