/**
 * Lists the built-in objects of a release, named as in sql/catalog/releases/additions.ts. The registries are passed in,
 * because they may be those of an earlier commit.
 */
import type * as Extensions from '../../sql/extensions/all-extensions.ts';
import type * as Aggregates from '../../sql/functions/aggregates/aggregates.ts';
import type * as Operators from '../../sql/functions/operators/operator-table.ts';
import type * as Functions from '../../sql/functions/scalar-functions.ts';
import type * as Windows from '../../sql/functions/windows/window-functions.ts';
import type * as Settings from '../../sql/session/settings/setting-definitions.ts';
import type * as Casts from '../../sql/types/casts/casts.ts';
import type * as Texts from '../../sql/types/text-format.ts';
import type * as Folding from '../../sql/compile/fold-context.ts';
import type { SqlType } from '../../sql/types/sql-type.ts';
import type * as Types from '../../sql/types/type-registry.ts';
import { castName, signatureName } from '../../sql/catalog/releases/addition-names.ts';

export type Registries = Pick<typeof Extensions, 'EXTENSIONS'> &
  Pick<typeof Aggregates, 'aggregateSignatures'> &
  Pick<typeof Operators, 'operatorTable'> &
  Pick<typeof Functions, 'functionSignatures'> &
  Pick<typeof Windows, 'windowSignatures'> &
  Pick<typeof Settings, 'ALL_SETTINGS'> &
  Pick<typeof Casts, 'listedCasts'> &
  Pick<typeof Texts, 'decodeText'> &
  Pick<typeof Folding, 'FOLD_CONTEXT'> &
  Pick<typeof Types, 'allTypes' | 'catalogNameOf'>;

/** Texts with which types spell their special values, and unusual spellings of ordinary ones. */
const INPUTS = `infinity -infinity NaN empty epoch allballs 24:00:00 0x1F 0o17 0b11 1_000 1e400 {}
  $.bigint() $.boolean() $.decimal() $.integer() $.number() $.string() $.date() $.time() $.time_tz() $.timestamp()
  $.timestamp_tz() $[0x1F] $[1_000]`.split(/\s+/);

export function builtInsOf(registries: Registries): Record<string, string[]> {
  const { catalogNameOf: nameOf } = registries;
  const { binary, unary } = registries.operatorTable();
  const types = [...registries.allTypes()].filter(({ name }) => name !== 'array');
  return {
    function: [
      ...registries.functionSignatures(),
      ...registries.aggregateSignatures(),
      ...registries.windowSignatures(),
    ].map((each) => signatureName(each.name, each, nameOf)),
    operator: [...binary.values(), ...unary.values()]
      .flat()
      .map((each) => signatureName(each.symbol, each, nameOf)),
    cast: [...registries.listedCasts(types)].map(({ cast }) => castName(cast, nameOf)),
    type: types.map((type) => nameOf(type)),
    setting: registries.ALL_SETTINGS.map(({ name }) => name),
    extension: [...registries.EXTENSIONS.keys()],
    input: types.flatMap((type) => inputsOf(registries, type)),
  };
}

/** Returns the `INPUTS` that the type accepts, each as `type text`. */
function inputsOf(registries: Registries, type: SqlType): string[] {
  const { decodeText, catalogNameOf, FOLD_CONTEXT: ctx } = registries;
  const name = catalogNameOf(type);
  return INPUTS.flatMap((text) => {
    try {
      decodeText(type, text, ctx);
      return `${name} ${text}`;
    } catch {
      return [];
    }
  });
}
