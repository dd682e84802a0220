/** Runs the statements that set up and check a benchmark. */
import { must } from '../../base/assert.ts';
import type { Result, Session } from '../workload.ts';
import { scalar } from '../workloads/support.ts';
import { withSession } from './measure.ts';
import { connectSession } from './session.ts';
import type { Endpoint, Target } from './target.ts';

/** Runs statements in a new session, and returns the rows of the last one. */
export function runSql(target: Target, ...texts: readonly string[]): Promise<Result['rows']> {
  return withSession(target, async (session) => {
    let results: Result[] = [];
    for (const text of texts) results = await session.query(text);
    return results.at(-1)?.rows ?? [];
  });
}

export async function queryNumber(target: Target, text: string): Promise<number> {
  return Number((await runSql(target, text))[0]?.[0]);
}

/** Runs queries that must return true, which are keyed by their descriptions. Returns the violations. */
export async function failedChecks(
  session: Session,
  checks: Readonly<Record<string, string>>,
): Promise<string[]> {
  const violations: string[] = [];
  for (const [description, text] of Object.entries(checks)) {
    if ((await scalar(session, text)) !== 't') violations.push(`the check "${description}" failed`);
  }
  return violations;
}

/** Returns a violation unless the two values are equal. */
export function differences(what: string, actual: unknown, expected: unknown): string[] {
  return actual === expected ? [] : [`${what}: ${String(actual)} instead of ${String(expected)}`];
}

export function endpointOf({ endpoints }: Pick<Target, 'endpoints'>, index = 0): Endpoint {
  return must(endpoints[index % endpoints.length]);
}

/** Returns a target that reports no resource usage. */
export function targetAt(name: string, endpoints: readonly Endpoint[]): Target {
  return {
    name,
    endpoints,
    connect: (index) => connectSession(endpointOf({ endpoints }, index)),
    observe: () => Promise.resolve([]),
  };
}

export function inDatabase(target: Target, database: string): Target {
  const endpoints = target.endpoints.map((endpoint) => ({ ...endpoint, database }));
  return targetAt(`${database} on ${target.name}`, endpoints);
}
