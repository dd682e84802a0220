/**
 * Reads the date and time literals that earlier releases stored as they were written, such as `'03/04/2026'` in a
 * policy. The settings of the session that wrote them are unknown, and those of the reading session must not matter. So
 * they are read with the database's default settings. A new definition stores literals that need no settings
 * (sql/plan/fixed-literals.ts).
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { ScalarImpl } from '../../functions/function-types.ts';
import type { Cast } from '../../types/casts/casts.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import { TEXT, containsObjectNames } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import type { BindContext } from '../bind-context.ts';

/** In a default or a check, literals with these words are evaluated by each transaction, like `current_date`. */
export const RELATIVE_TIME = /now|today|tomorrow|yesterday/iu;

/** Whether `text` is a literal in stored SQL whose value could depend on settings. `cast` reads the literal. */
export function needsDatabaseFormat(ctx: BindContext, cast: Cast, text: string): boolean {
  const { stored } = ctx.catalog;
  if (stored === undefined || containsObjectNames(cast.to)) return false;
  if (RELATIVE_TIME.test(text)) return stored === 'definition';
  try {
    // The default output format is read alike under all settings.
    return encodeText(cast.to, cast.apply(text, ctx.evalContext), DEFAULT_FORMAT) !== text;
  } catch (error) {
    if (error instanceof SqlError) return true;
    throw error;
  }
}

export function storedLiteral({ to: type, apply }: Cast, text: string): Scalar {
  const impl: ScalarImpl = (_args, ctx) =>
    apply(text, {
      ...ctx.databaseFormat,
      get objectNames() {
        return ctx.objectNames;
      },
      get transactionMicros() {
        return ctx.transactionMicros;
      },
      noteTimeLiteral: () => ctx.noteTimeLiteral?.(),
    });
  const fn = {
    // Calls with the same name and arguments count as equal.
    name: `stored literal ${type.oid} ${type.modifier}`,
    argTypes: [TEXT],
    resultType: type,
    isStrict: true,
    volatility: 'stable',
    impl,
  } as const;
  return { kind: 'call', type, fn, args: [{ kind: 'constant', type: TEXT, value: text }] };
}
