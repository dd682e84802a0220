/** Operators and functions of the extension pg_trgm. */
import { listArray } from '../../types/arrays/array.ts';
import { formatFloat4 } from '../../types/numeric/float-format.ts';
import { BOOL, FLOAT4, TEXT } from '../../types/sql-type.ts';
import type { SettingsContext } from '../eval-context.ts';
import { entry } from '../function-entry.ts';
import type { SimilarityMeasure } from '../search/trigrams.ts';
import {
  SIMILARITY_MEASURES,
  showTrigrams,
  thresholdOf,
  thresholdSetting,
} from '../search/trigrams.ts';
import type { FunctionGroup } from './function-group.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import type { InfixOperator } from '../operators/operator-entry.ts';
import { infix } from '../operators/operator-entry.ts';

/**
 * For each similarity measure, the symbols of the threshold operator and the distance operator. A second pair names
 * their commutators.
 */
const SYMBOLS = {
  similarity: [['%', '<->']],
  word_similarity: [
    ['<%', '<<->'],
    ['%>', '<->>'],
  ],
  strict_word_similarity: [
    ['<<%', '<<<->'],
    ['%>>', '<->>>'],
  ],
} as const;

const NAMES = Object.keys(SYMBOLS) as readonly SimilarityMeasure[];

function operatorsOf(name: SimilarityMeasure): InfixOperator[] {
  return SYMBOLS[name].flatMap(([isEnough, distance], turn) => {
    const of = (a: string, b: string): number =>
      turn === 0 ? SIMILARITY_MEASURES[name](a, b) : SIMILARITY_MEASURES[name](b, a);
    return [
      infix(
        isEnough,
        [TEXT, TEXT, BOOL],
        (a, b, ctx) => of(a, b) >= thresholdOf(name, ctx),
        'stable',
      ),
      infix(distance, [TEXT, TEXT, FLOAT4], (a, b) => Math.fround(1 - of(a, b))),
    ];
  });
}

function limitOf(ctx: SettingsContext): number {
  return Math.fround(thresholdOf('similarity', ctx));
}

function setLimit(limit: number, ctx: SettingsContext): number {
  ctx.changeSetting(thresholdSetting('similarity'), formatFloat4(limit, 1), false);
  return limitOf(ctx);
}

export const TRIGRAM_GROUP: FunctionGroup = {
  operators: NAMES.flatMap(operatorsOf),
  functions: [
    ...NAMES.map((name) =>
      entry(name, [TEXT, TEXT], FLOAT4, (a, b) => SIMILARITY_MEASURES[name](a, b)),
    ),
    entry('show_trgm', [TEXT], TEXT_ARRAY, (text) => listArray(showTrigrams(text))),
    entry('show_limit', [], FLOAT4, (ctx) => limitOf(ctx), { volatility: 'stable' }),
    entry('set_limit', [FLOAT4], FLOAT4, setLimit, { volatility: 'volatile' }),
  ],
};
