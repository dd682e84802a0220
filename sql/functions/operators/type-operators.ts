/**
 * The operators on the types of extensions. One is a candidate only if an operand already has its extension type, which
 * proves that the extension is installed. So `resolveBinary` finds it without the catalog.
 */
import { lazy } from '../../../base/lazy.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { withExtensionSchema } from '../../types/user-types.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import type { InfixOperator } from './operator-entry.ts';

const BY_TYPE = new Map<number, () => readonly InfixOperator[]>();

/** `operators` returns all operators of the type's extension. */
export function registerTypeOperators(
  { oid }: SqlType,
  operators: () => readonly InfixOperator[],
): void {
  const isOwn = (type: DeclaredType): boolean =>
    typeof type !== 'string' && (type.element ?? type).oid === oid;
  BY_TYPE.set(
    oid,
    lazy(() => operators().filter(({ argTypes }) => argTypes.some(isOwn))),
  );
}

export function typeOperators(symbol: string, left: SqlType, right: SqlType): InfixOperator[] {
  const found = new Map<InfixOperator, InfixOperator>();
  for (const { oid, enumeration } of [left.element ?? left, right.element ?? right]) {
    const placed = (type: DeclaredType): DeclaredType =>
      typeof type === 'string' || !enumeration
        ? type
        : withExtensionSchema(type, enumeration.schema);
    for (const each of BY_TYPE.get(oid)?.() ?? []) {
      if (each.symbol !== symbol) continue;
      const argTypes = [placed(each.argTypes[0]), placed(each.argTypes[1])] as const;
      found.set(each, { ...each, argTypes, resultType: placed(each.resultType) });
    }
  }
  return [...found.values()];
}
