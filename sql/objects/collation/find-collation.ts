/** Resolves a collation name in a schema statement. */
import type { Steps } from '../../../base/steps.ts';
import { collationFor } from '../../catalog/types/collations.ts';
import { collationOfDescriptor } from '../../catalog/descriptors.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import type { Collation } from '../../types/text/collation.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { TEXT } from '../../types/sql-type.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

/** Returns the built-in or user-defined collation with this name. Throws 42704 if there is none. */
export function* findCollation(
  editor: SchemaEditor,
  name: QualifiedName,
  type: SqlType = TEXT,
): Steps<Collation> {
  const made = yield* editor.findCollation(name.schema, name.name);
  return collationFor(name.name, type, made && collationOfDescriptor(made));
}
