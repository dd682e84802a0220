/** `quorate doctor`: collects the status of every node in a cluster and reports what needs fixing. */
import { setTimeout as sleep } from 'node:timers/promises';
import { backupNotes } from '../../../app/admin/diagnose-backups.ts';
import type { Finding } from '../../../app/admin/findings.ts';
import type { StatusFlags } from '../../cli/client-commands.ts';
import type { StatusSource } from './survey.ts';
import { allNodesOf } from './survey.ts';
import {
  assess,
  findingLine,
  isProblem,
  printJson,
  printLines,
  verdictLine,
  withStatusSource,
} from './verdict.ts';
import { queryWithin } from './sql-source.ts';

/** Pause between the two status requests. The first request makes the nodes measure their round-trip times. */
const MEASURE_MS = 1000;
const ERRORS_MS = 10_000;
const LARGE_VALUES_MS = 3_700_000;

export function runDoctor(
  flags: StatusFlags & { readonly 'large-values'?: boolean | undefined },
): Promise<number> {
  return withStatusSource(flags, async (source) => {
    let survey = await source.survey();
    if (survey.nodes.some(({ status }) => status !== undefined)) {
      await sleep(MEASURE_MS);
      survey = await source.survey();
    }
    const isAvailable = ['healthy', 'degraded'].includes(assess(survey).verdict);
    const assessment = assess(survey, [
      ...(isAvailable ? await catalogFindings(source) : []),
      ...(flags['large-values'] === true ? await largeValueFindings(source) : []),
    ]);
    const notes = [
      ...backupNotes(allNodesOf(survey).flatMap(({ status }) => status ?? [])),
      ...(isAvailable ? await subscriptionNotes(source, assessment.findings) : []),
    ];
    const problems = assessment.findings.filter(isProblem);
    if (flags.json) printJson({ ...assessment, notes });
    else {
      printLines([
        verdictLine(assessment),
        ...problems.map(findingLine),
        ...assessment.findings.filter((each) => !isProblem(each)).map(findingLine),
        ...notes.map((note) => `note: ${note}`),
      ]);
    }
    return problems.length === 0 ? 0 : 1;
  });
}

async function catalogFindings(source: StatusSource): Promise<readonly Finding[]> {
  const texts = await source.checkCatalogs().then(
    (problems) =>
      problems.map(
        ({ datname, problem }) =>
          `the catalog of database ${datname} is inconsistent: ${problem}. Please report this as a bug.`,
      ),
    (error: unknown) => [`the catalogs could not be checked: ${(error as Error).message}`],
  );
  return texts.map((text) => ({ id: 'catalog', severity: 'warning', text }));
}

async function largeValueFindings(source: StatusSource): Promise<readonly Finding[]> {
  const finding = (text: string, node?: number): Finding => ({
    id: 'large-values',
    severity: 'warning',
    node,
    text,
  });
  const query = `SELECT node_id, problem, count(*), min(range_id), min(key)
    FROM pg_catalog.quorate_check_large_values() GROUP BY 1, 2 ORDER BY 1, 2`;
  try {
    const client = await source.sql();
    if (client === undefined)
      return [finding('the large values were not checked. Connect with --url as a superuser.')];
    const { rows } = await queryWithin(client, query, LARGE_VALUES_MS);
    return rows.map(([node, problem, count, range, key]) =>
      finding(
        problem === 'unchecked'
          ? `node ${node} did not check its large values.`
          : `node ${node} has ${problem} large values in at least ${count} of its rows, such as key ${key} in range ${range}. ` +
              'Run `quorate rebuild` for that node, and report this as a bug.',
        Number(node),
      ),
    );
  } catch (error) {
    return [finding(`the large values could not be checked: ${(error as Error).message}`)];
  }
}

/** Returns the errors of subscriptions. They can contain rows, so status reports omit them and SQL checks the role. */
async function subscriptionNotes(
  source: StatusSource,
  findings: readonly Finding[],
): Promise<string[]> {
  const hasErrors = findings.some(
    ({ id }) => id === 'subscription-stopped' || id === 'subscription-retrying',
  );
  const client = hasErrors ? await source.sql() : undefined;
  if (client === undefined) return [];
  const text = `SELECT s.name, d.datname, s.error FROM pg_catalog.pg_stat_get_subscriptions() s
    JOIN pg_catalog.pg_database d ON d.oid = s.subdbid WHERE s.error IS NOT NULL`;
  const { rows } = await queryWithin(client, text, ERRORS_MS).catch(() => ({ rows: [] }));
  return rows.map(
    ([name, database, error]) =>
      `subscription ${name} in database ${database}: ${error?.replaceAll('\n', ' ')}`,
  );
}
