/** Ties the SQL checker to the product's statement table, and to the manual's list of exceptions. */
import fs from 'node:fs';
import { describe, expect, it } from 'vitest';
import { statementKind } from '../../../sql/session/statements/statement-kinds.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { ANOMALIES, NO_COUNTERPART } from '../../sql-checker/anomalies.ts';
import { EXCEPTION } from '../../sql-checker/exceptions.ts';
import { drawRounds } from '../../sql-checker/generator.ts';
import { EXCUSED, allKinds, kindsIn } from '../../sql-checker/statement-kinds.ts';

/** Drawing ends as soon as every kind has occurred. */
const ROUNDS_MAX = 10_000;

describe('the SQL checker', () => {
  const excused = Object.values(EXCUSED).flat();

  it('generates every kind of statement that it does not excuse, and no other', () => {
    const missing = new Set(allKinds());
    for (const kind of excused) missing.delete(kind);
    const generated = new Set<string>();
    const rounds = drawRounds(seededRandom(1), {
      nodes: 3,
      hasFaults: false,
      hasExactClocks: true,
    });
    for (let i = 0; i < ROUNDS_MAX && missing.size > 0; i++) {
      for (const kind of kindsIn(rounds.next().value)) {
        generated.add(kind);
        missing.delete(kind);
      }
    }
    expect([...missing]).toEqual([]);
    expect(excused.filter((kind) => generated.has(kind))).toEqual([]);
  });

  it('excuses no kind that the statement table declares to use rows', () => {
    expect(excused.filter((kind) => statementKind(kind).usesRows)).toEqual([]);
  });

  it('knows exactly the exceptions of the manual', () => {
    const manual = fs.readFileSync('docs/reference/transactions.md', 'utf8');
    const [section = ''] =
      manual.split('## What is outside the guarantee')[1]?.split('\n## ') ?? [];
    const titles = section
      .split('\n- ')
      .slice(1)
      .map((entry) =>
        entry
          .split('**')[1]
          ?.replaceAll(/\[(.*?)\]\(.*?\)/g, '$1')
          .replace(/\.$/, ''),
      );
    expect(new Set(titles)).toEqual(new Set(Object.values(EXCEPTION)));
  });

  it('compares every exception with PostgreSQL, or says why it cannot', () => {
    const compared = ANOMALIES.filter(({ isOutside }) => !isOutside).map(
      ({ exception }) => exception,
    );
    expect(
      Object.values(EXCEPTION).filter(
        (each) => !compared.includes(each) && !(each in NO_COUNTERPART),
      ),
    ).toEqual([]);
  });
});
