/** The findings of a check, and their report. Findings with the same text and advice are printed together. */
import { counted } from '../migration.ts';

export interface Finding {
  /** A problem prevents the step. A warning does not. */
  readonly severity: 'problem' | 'warning';
  /** Such as `table public.orders`. */
  readonly object: string;
  readonly text: string;
  readonly advice: string;
  /** A statement that follows the advice. */
  readonly sql?: string | undefined;
}

type Details = [object: string, text: string, advice: string, sql?: string | undefined];

export function problem(...[object, text, advice, sql]: Details): Finding {
  return { severity: 'problem', object, text, advice, sql };
}

export function warning(...[object, text, advice, sql]: Details): Finding {
  return { severity: 'warning', object, text, advice, sql };
}

/** Quotes an object's name for a command line. */
export function shellArgument(text: string): string {
  return `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

export function hasProblem(findings: readonly Finding[]): boolean {
  return findings.some(({ severity }) => severity === 'problem');
}

/** The problems come last, where they stay visible on a terminal. */
export function formatFindings(findings: readonly Finding[]): string {
  const [warnings, problems] = (['warning', 'problem'] as const).map((severity) =>
    grouped(findings.filter((each) => each.severity === severity)),
  ) as [Finding[][], Finding[][]];
  const summary = `The check found ${counted(problems.length, 'problem')} and ${counted(warnings.length, 'warning')}.`;
  return [...[...warnings, ...problems].map(formatGroup), summary].join('\n\n');
}

function grouped(findings: readonly Finding[]): Finding[][] {
  const groups = new Map<string, Finding[]>();
  for (const finding of findings) {
    const key = `${finding.text}\0${finding.advice}`;
    groups.getOrInsert(key, []).push(finding);
  }
  return [...groups.values()];
}

function formatGroup(group: readonly Finding[]): string {
  const [{ severity, text, advice }] = group as [Finding];
  return [
    `${severity}: ${[...new Set(group.map(({ object }) => object))].join(', ')}`,
    ...`${text}\n${advice}`.split('\n').map((line) => `  ${line}`),
    ...group.flatMap(({ sql }) => (sql === undefined ? [] : `    ${sql};`)),
  ].join('\n');
}
