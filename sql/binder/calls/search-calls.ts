/**
 * Binds calls that name a user-defined text search configuration. The configuration is looked up at bind time and
 * becomes a constant in the plan.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { DefinedConfiguration } from '../../functions/search/lookup.ts';
import type { Expr, StringLiteral } from '../../parser/ast/ast.ts';
import { splitNames } from '../../parser/names/name-lists.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { shippedOid } from '../../types/search/shipped.ts';
import { REGCONFIG } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { constant } from '../expressions/coerce.ts';

interface NamedConfiguration {
  readonly literal: StringLiteral;
  readonly schema: string | undefined;
  readonly name: string;
}

/**
 * Parses the configuration name in a `regconfig` argument. Returns undefined unless the argument is a literal that
 * names a configuration other than a built-in one.
 */
export function configurationNamedBy(arg: Expr | undefined): NamedConfiguration | undefined {
  const literal = arg?.kind === 'cast' ? arg.operand : arg;
  if (literal?.kind !== 'string' || shippedOid(REGCONFIG.oid, literal.value) !== undefined)
    return undefined;
  const [name, schema] = splitNames(literal.value, '.')?.reverse() ?? [];
  return name === undefined || /^\d+$/.test(literal.value) ? undefined : { literal, schema, name };
}

/** Returns the quoted, schema-qualified name of a configuration, which does not depend on the search path. */
export function configurationText(made: {
  readonly schema: string;
  readonly name: string;
}): string {
  return `${quoteIdentifier(made.schema)}.${quoteIdentifier(made.name)}`;
}

/**
 * If a text search call names a user-defined configuration, looks it up and embeds it in the call. `written` is the
 * call's first argument.
 */
export function withConfiguration(
  ctx: BindContext,
  call: Scalar,
  written: Expr | undefined,
): Scalar {
  if (call.kind !== 'call' || call.fn.argTypes[0]?.oid !== REGCONFIG.oid) return call;
  const [first, ...others] = call.args;
  const named = configurationNamedBy(written);
  const made = named && ctx.catalog.configuration?.(named.schema, named.name);
  if (first?.kind === 'constant' && made === undefined) return call;
  // Set the flag even if the configuration is resolved here. It keeps the call from being pushed down to other nodes,
  // which would not know the configuration.
  const fn = { ...call.fn, asksForNames: true };
  if (named === undefined || made === undefined) return { ...call, fn };
  ctx.notes?.configuration(named.literal, configurationText(made), made);
  const defined = new DefinedConfiguration(made.id, made.name, made.mappings);
  return {
    ...call,
    fn: { ...fn, impl: ([, ...args], session) => call.fn.impl([defined, ...args], session) },
    args: [constant(REGCONFIG, made.id), ...others],
  };
}
