/**
 * Parses the compact notation for the columns of system relations. In `relname:name!`, the `!` after the type means NOT
 * NULL.
 */
import { must } from '../../base/assert.ts';
import type { SqlType } from './sql-type.ts';
import { systemTypeByName } from './type-registry.ts';

export interface ColumnNotation {
  readonly name: string;
  readonly type: SqlType;
  readonly isNotNull: boolean;
}

export function columnOfText(text: string): ColumnNotation {
  const [, name = '', typeName = '', modifier, isArray, isNotNull] = must(
    /^(\w+):(\w+)(?:\((\d)\))?(\[\])?(!)?$/.exec(text),
    text,
  );
  const type = systemTypeByName(isArray === undefined ? typeName : `_${typeName}`, modifier);
  return { name, type: must(type, `unknown type ${typeName}`), isNotNull: isNotNull !== undefined };
}
