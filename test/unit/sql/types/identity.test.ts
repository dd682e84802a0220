/** Checks that two datums are identical, and have the same identity key, if and only if their text forms are equal. */
import { describe, expect, it } from 'vitest';
import { must } from '../../../../base/assert.ts';
import { FOLD_CONTEXT } from '../../../../sql/compile/fold-context.ts';
import { identityKey, isIdentical } from '../../../../sql/types/identity.ts';
import { typeByName } from '../../../../sql/types/type-registry.ts';
import { decodeText } from '../../../../sql/types/text-format.ts';

const SAMPLES: [type: string, texts: string[]][] = [
  ['float8', ['0', '-0', 'NaN', '1']],
  ['numeric', ['1.5', '1.50', '15', '0', 'NaN', 'Infinity']],
  ['interval', ['1 month', '30 days', '720 hours']],
  ['bytea', ['\\x', '\\x00', '\\x0000']],
  ['json', ['[1]', '[ 1]']],
  ['jsonb', ['[1.0]', '[1.00]']],
  ['_text', ['{}', '{NULL}', '{n}', '{a,b}', '{{a,b}}', '[0:1]={a,b}', '{ab,""}']],
  ['_float8', ['{0}', '{-0}', '{NaN}']],
  ['numrange', ['empty', '[1,2)', '[1.0,2)', '[1,2]']],
];

describe('identity of datums', () => {
  it.each(SAMPLES)('distinguishes all values of %s', (name, texts) => {
    const type = must(typeByName(name));
    const read = () => [null, ...texts.map((text) => decodeText(type, text, FOLD_CONTEXT))];
    for (const [i, a] of read().entries()) {
      for (const [k, b] of read().entries()) {
        expect(isIdentical(a, b)).toBe(i === k);
        expect(new Set([identityKey([a]), identityKey([b])]).size === 1).toBe(i === k);
        expect(identityKey([a, b]) === identityKey([b, a])).toBe(i === k);
      }
    }
  });
});
