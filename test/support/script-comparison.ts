/**
 * Compares the outcomes of a golden SQL script on Quorate and on PostgreSQL, and checks the script's marks. The section
 * "Golden scripts" of docs/internals/testing.md states the rules.
 */
import type { PostgresVersion } from './real-postgres.ts';
import { marksOf } from './script-marks.ts';
import type { Outcome } from './script-outcomes.ts';
import type { Reply, Report } from './script-replies.ts';
import { replyLines } from './script-replies.ts';

/** The command must agree with PostgreSQL 15 instead of 18. */
export const FOLLOWS_15 = 'postgres-15';

type Relaxation = (reply: Reply) => Reply;

const withoutField =
  (blank: Partial<Report>): Relaxation =>
  (reply) =>
    reply.error === undefined ? reply : { ...reply, error: { ...reply.error, ...blank } };

/** Each of these entries exempts one part of a reply. Any other entry exempts the command's whole outcome. */
const RELAXATIONS = new Map<string, Relaxation>([
  ['error-wording', withoutField({ message: '' })],
  ['error-detail', withoutField({ detail: undefined, hint: undefined })],
  ['error-position', withoutField({ position: undefined })],
  ['error-context', withoutField({ context: undefined })],
  [
    'row-order',
    (reply) => ({
      ...reply,
      results: reply.results.map((each) => ({ ...each, rows: [...each.rows].sort(byText) })),
    }),
  ],
]);

function byText(a: unknown, b: unknown): number {
  const [x, y] = [JSON.stringify(a), JSON.stringify(b)];
  return Number(x > y) - Number(x < y);
}

/** Removes what is never compared: plans, the texts of conflicts, and the settings that PostgreSQL 15 does not report. */
function comparable(reply: Reply, settings: Map<string, string>): Reply {
  const { error } = reply;
  const isConflict = error?.sqlState === '40001' || error?.sqlState === '40P01';
  // PostgreSQL reports only the net change of a request.
  const changes = [...new Map(reply.parameters)].filter(
    ([name, value]) => name !== 'search_path' && settings.get(name) !== value,
  );
  for (const [name, value] of changes) settings.set(name, value);
  return {
    ...reply,
    results: reply.results.map((each) => (each.tag === 'EXPLAIN' ? { ...each, rows: [] } : each)),
    parameters: changes.sort(byText),
    ...(isConflict && { error: { severity: 'ERROR', sqlState: error.sqlState, message: '' } }),
  };
}

/** The settings with which every session of a script starts, as far as scripts change them and change them back. */
const FIRST_SETTINGS = [
  ['is_superuser', 'on'],
  ['TimeZone', 'UTC'],
] as const;

function normalized(outcomes: readonly Outcome[]): Outcome[] {
  const sessions = new Map<string, Map<string, string>>();
  return outcomes.map((outcome) => {
    const { actor, verb } = outcome.command;
    const settings = sessions.get(actor) ?? new Map<string, string>(FIRST_SETTINGS);
    if (verb === 'leave') sessions.delete(actor);
    else sessions.set(actor, settings);
    return { ...outcome, reply: outcome.reply && comparable(outcome.reply, settings) };
  });
}

function textOf({ reply, wait, notifications }: Outcome, entries: readonly string[]): string {
  const relaxed = reply && entries.reduce((sum, name) => RELAXATIONS.get(name)!(sum), reply);
  const lines = relaxed === undefined ? [] : replyLines(relaxed);
  return [...(wait === undefined ? [] : [`(${wait})`]), ...lines, ...notifications].join('\n');
}

/** Returns a description of each unmarked difference and of each needless mark. */
export function problemsOf(
  quorate: readonly Outcome[],
  postgres: Partial<Record<PostgresVersion, readonly Outcome[]>>,
): string[] {
  const ours = normalized(quorate);
  const [on15, on18] = [normalized(postgres[15] ?? []), normalized(postgres[18] ?? [])];
  const scriptMark = ours.flatMap((each) => marksOf(each.command)).find((each) => each.isForScript);
  if (scriptMark !== undefined) {
    const differs = ours.some((each, i) => textOf(each, []) !== textOf(on18[i]!, []));
    return differs ? [] : [`stale mark "${scriptMark.entry}": the script agrees with PostgreSQL`];
  }
  return ours.flatMap((outcome, i) => {
    const problem = problemOf(outcome, on18[i]!, on15[i]);
    return problem === undefined ? [] : [`${outcome.command.line}\n${problem}`];
  });
}

function problemOf(ours: Outcome, on18: Outcome, on15: Outcome | undefined): string | undefined {
  const entries = marksOf(ours.command).map(({ entry }) => entry);
  const relaxations = entries.filter((entry) => RELAXATIONS.has(entry));
  const agrees = (theirs: Outcome, names: readonly string[]): boolean =>
    textOf(ours, names) === textOf(theirs, names);

  const whole = entries.find((entry) => entry !== FOLLOWS_15 && !RELAXATIONS.has(entry));
  if (whole !== undefined) {
    if (agrees(on18, [])) return `stale mark "${whole}": PostgreSQL 18 agrees`;
    if (agrees(on18, [...RELAXATIONS.keys()]))
      return `mark "${whole}" is too broad: use ${[...RELAXATIONS.keys()].join(', ')}`;
    return undefined;
  }

  const follows15 = entries.includes(FOLLOWS_15);
  if (follows15 && agrees(on18, relaxations))
    return `stale mark "${FOLLOWS_15}": PostgreSQL 18 agrees`;
  const [theirs, version] = follows15 ? [on15!, 15] : [on18, 18];
  if (!agrees(theirs, relaxations)) {
    const show = (outcome: Outcome): string => textOf(outcome, []).slice(0, 2000);
    return `unmarked difference\nQuorate:\n${show(ours)}\nPostgreSQL ${version}:\n${show(theirs)}`;
  }
  const stale = relaxations.find((entry) =>
    agrees(
      theirs,
      relaxations.filter((other) => other !== entry),
    ),
  );
  return stale && `stale mark "${stale}": PostgreSQL ${version} agrees`;
}
