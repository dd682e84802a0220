/**
 * Finds the additions in the expressions whose results a table stores: index keys and predicates, generated columns and
 * partition keys. An older node could not use such a table, or would choose another overload and store other results.
 */
import { systemOverloads } from '../../binder/calls/system-overloads.ts';
import { tryCoerce } from '../../binder/expressions/coerce.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { castName, signatureName } from '../../catalog/releases/addition-names.ts';
import { additionOf, fieldAdditions, visitObjects } from '../../catalog/releases/additions.ts';
import { rowBinder } from '../../compile/row-expressions.ts';
import type { Addition } from '../../errors/upgraded.ts';
import { chooseOverload } from '../../functions/resolve-overload.ts';
import { parseExpression } from '../../parser/parse.ts';
import { withoutInheritance } from '../../plan/stored-texts.ts';
import { unlessInvalid } from '../../routines/body-binder.ts';
import type { SqlType } from '../../types/sql-type.ts';

export function expressionAdditions(descriptor: TableDescriptor): Addition[] {
  const table = withoutInheritance(descriptor);
  const { columns, indexes } = table;
  const partitionKey = descriptor.family?.key?.columns ?? [];
  const keys = [...indexes.flatMap((index) => index.columns), ...partitionKey];
  return [
    ...columns.flatMap(({ generatedSql, type }) => additionsIn(table, generatedSql, type)),
    ...keys.flatMap(({ expression }) => additionsIn(table, expression?.sql)),
    ...indexes.flatMap(({ where }) => additionsIn(table, where)),
  ];
}

/** The value of the expression is assigned to `type`, if that is given. */
function additionsIn(table: TableDescriptor, sql: string | undefined, type?: SqlType): Addition[] {
  if (sql === undefined) return [];
  const found: (Addition | undefined)[] = [];
  // A descriptor can be written in the middle of a change, before its expressions have been rewritten.
  unlessInvalid(() => {
    const tree = parseExpression(sql);
    visitObjects(tree, (node, holder) => found.push(...fieldAdditions('syntax', node, holder)));
    const { binder } = rowBinder(table, sql, 'check constraints');
    binder.ctx.observer = {
      call: (registry, name, argTypes) => found.push(overloadAddition(registry, name, argTypes)),
      cast({ from, to }) {
        const ofElements = from.element && to.element && { from: from.element, to: to.element };
        found.push(additionOf('cast', castName(ofElements ?? { from, to })));
      },
    };
    const value = binder.placed(tree);
    if (type !== undefined) tryCoerce(binder.ctx, value, type, 'assignment');
  });
  return found.filter((each) => each !== undefined);
}

export function overloadAddition(
  registry: 'function' | 'operator',
  name: string,
  argTypes: readonly SqlType[],
): Addition | undefined {
  const choice = chooseOverload(systemOverloads(name), argTypes);
  return additionOf(
    registry,
    choice.kind === 'found' ? signatureName(name, choice.overload) : name,
  );
}
