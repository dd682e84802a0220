/**
 * The marks with which a golden SQL script declares its intended differences from PostgreSQL 18. A mark is a comment
 * before a command, and names an entry of the manual. A command can have several marks.
 *
 *   # differs: ENTRY               the next command has another outcome
 *   # differs, rolled back: ENTRY  the same, but PostgreSQL runs it in a transaction that is rolled back, and with a
 *                                  timeout. This is for a statement that only Quorate refuses.
 *   # differs throughout: ENTRY    the script's whole subject is Quorate's own
 *
 * ENTRY is the id of an anchor `<a id="...">` in the manual, or `unsupported` and a feature of unsupported-sql.md.
 */
import { readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { ENTRIES } from '../docs/unsupported-sql.ts';
import { ROOT } from './project-root.ts';
import type { Command } from './script-replies.ts';

export interface Mark {
  readonly entry: string;
  readonly isRolledBack: boolean;
  readonly isForScript: boolean;
}

const MARK_START = /^# differs\b/;
const MARK = /^# differs(, rolled back| throughout)?: (.+)$/;

export function marksOf({ comments }: Pick<Command, 'comments'>): Mark[] {
  return comments
    .filter((line) => MARK_START.test(line))
    .map((line) => {
      const [, kind, entry] = MARK.exec(line) ?? [];
      if (entry === undefined) throw new Error(`malformed mark: ${line}`);
      return { entry, isRolledBack: kind === ', rolled back', isForScript: kind === ' throughout' };
    });
}

/** Returns the names that a mark can have. The page on testing has one, for the effects of the test's own setup. */
export function manualEntries(): Set<string> {
  const reference = readdirSync(path.join(ROOT, 'docs/reference')).map(
    (page) => `reference/${page}`,
  );
  const anchors = [...reference, 'internals/testing.md']
    .flatMap((page) => [
      ...readFileSync(path.join(ROOT, 'docs', page), 'utf8').matchAll(/<a\s+id="([\w-]+)">/g),
    ])
    .map(([, id]) => id!);
  return new Set([...anchors, ...ENTRIES.map(({ feature }) => `unsupported ${feature}`)]);
}
