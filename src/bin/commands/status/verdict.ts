/** The verdict with which `quorate status` and `quorate doctor` begin, and the output that they share. */
import process from 'node:process';
import { diagnose } from '../../../app/admin/diagnose.ts';
import type { Finding, Verdict } from '../../../app/admin/findings.ts';
import { verdictOf } from '../../../app/admin/findings.ts';
import { NO_RESPONSE } from '../../../app/admin/status.ts';
import { printable } from '../../../app/terminal/printable.ts';
import { QuorateError } from '../../../../base/errors.ts';
import type { StatusFlags } from '../../cli/client-commands.ts';
import { statusSourceOf } from './status-source.ts';
import type { StatusSource, Survey } from './survey.ts';
import { allNodesOf } from './survey.ts';

export interface Assessment {
  /** `unknown` if the command could not ask the nodes, for example because its login was rejected. */
  readonly verdict: Verdict | 'unknown';
  readonly summary: string;
  readonly findings: readonly Finding[];
}

const NO_STATUS = 'no node has reported its status';

/** Runs `report`. If the cluster cannot be asked, prints the verdict `unknown` and rethrows the error. */
export async function withStatusSource(
  flags: StatusFlags,
  report: (source: StatusSource) => Promise<number>,
): Promise<number> {
  let source: StatusSource | undefined;
  try {
    source = statusSourceOf(flags);
    return await report(source);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const unknown = { verdict: 'unknown', summary: NO_STATUS, findings: [] } as const;
    if (flags.json) printJson({ ...unknown, error: error.message });
    else if (source !== undefined) printLines([verdictLine(unknown)]);
    throw error;
  } finally {
    source?.close();
  }
}

export function assess(survey: Survey, more: readonly Finding[] = []): Assessment {
  const nodes = allNodesOf(survey);
  const findings = [...diagnose(nodes).findings, ...survey.findings, ...more];
  const statuses = nodes.flatMap(({ status }) => status ?? []);
  if (statuses.length === 0) {
    const isRefused = nodes.some(({ problem }) => problem !== NO_RESPONSE);
    const summary = nodes.length === 0 ? 'no node that was tried can serve SQL' : NO_STATUS;
    return { verdict: isRefused ? 'unknown' : 'unavailable', summary, findings };
  }
  const peers = statuses.flatMap((status) => status.peers);
  const count = (each: readonly { nodeId: number }[]): number =>
    new Set(each.map(({ nodeId }) => nodeId)).size;
  const total = count([...statuses, ...peers]);
  const up = count([...statuses, ...peers.filter(({ isUp }) => isUp)]);
  const problems = findings.filter(isProblem).length;
  const summary =
    `${up} of ${counted(total, 'node')} ${up === 1 ? 'is' : 'are'} up; ` +
    `${problems === 0 ? 'no problems' : counted(problems, 'problem')} found`;
  return { verdict: verdictOf(findings), summary, findings };
}

export function isProblem({ severity }: Finding): boolean {
  return severity !== 'notice';
}

export function verdictLine({ verdict, summary }: Assessment): string {
  return `${verdict}: ${summary}`;
}

export function findingLine(finding: Finding): string {
  return `${isProblem(finding) ? '-' : 'note:'} ${finding.text}`;
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** Escapes control characters, because the lines contain names from the database. */
export function printLines(lines: readonly string[]): void {
  process.stdout.write(lines.map((line) => `${printable(line)}\n`).join(''));
}

/** Also escapes the control characters that JSON allows. */
export function printJson(value: object): void {
  const escape = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const text = JSON.stringify(value, undefined, 2).replaceAll(
    /[\x7f-\x9f\p{Cf}\u2028\u2029]/gu,
    (character) => character.split('').map(escape).join(''),
  );
  process.stdout.write(`${text}\n`);
}
