/** Text search configurations and dictionaries as catalog objects. */
import { configurationNamedBy } from '../../binder/calls/search-calls.ts';
import { addressAt, addressOf, dependency } from '../../catalog/dependencies.ts';
import { isOwnable } from '../../catalog/descriptors.ts';
import { keyNameOf } from '../../catalog/namespaces.ts';
import { FIRST_OBJECT_ID } from '../../catalog/store/catalog-keys.ts';
import type {
  ConfigurationDescriptor,
  DictionaryDescriptor,
} from '../../catalog/types/search-objects.ts';
import { descriptorsReferring } from '../../ddl/dependency-graph.ts';
import type { DescriptorKind } from '../../ddl/object-kind.ts';
import type { StoredText } from '../../plan/stored-texts.ts';
import { mapStoredSql } from '../../plan/stored-texts.ts';
import { replaceStoredSql } from '../stored-sql.ts';
import type { Cast, Expr } from '../../parser/ast/ast.ts';
import { fullName } from '../../parser/names/relation-names.ts';
import { mapChildren } from '../../plan/renamed-types.ts';
import { SHIPPED_DICTIONARIES } from '../../types/search/shipped.ts';
import { descriptorOperations, requireFreePlace } from '../common-operations.ts';
import { remapConfiguration } from '../remap.ts';
import { rejectIfInStoredValues } from './search-objects.ts';
import { mapNamedObjects } from '../../catalog/named-objects.ts';
import { REGCONFIG } from '../../types/sql-type.ts';

export const CONFIGURATION_KIND: DescriptorKind<ConfigurationDescriptor> = {
  ...descriptorOperations('text search configuration'),
  remap: remapConfiguration,

  references: (configuration) =>
    Object.values(configuration.mappings)
      .flat()
      .flatMap(({ oid }) => {
        const own = addressOf(configuration);
        if (oid >= FIRST_OBJECT_ID)
          return dependency(own, addressAt('text search dictionary', oid));
        return oid === SHIPPED_DICTIONARIES.get('unaccent')
          ? dependency(own, addressAt('extension member', oid))
          : [];
      }),

  *checkMove(editor, configuration, to) {
    yield* requireFreePlace(editor, configuration, to);
    yield* rejectIfInStoredValues(editor, configuration);
  },

  /** Stored SQL names a configuration in a string, which is looked up again when it is evaluated. */
  *replace(editor, before, after) {
    yield* editor.write(after);
    if (fullName(before) === fullName(after)) return;
    for (const reader of yield* descriptorsReferring(editor, after.id, () => true)) {
      if (isOwnable(reader))
        yield* replaceStoredSql(
          editor,
          reader,
          mapStoredSql(reader, (text) => withNewName(text, before, after)),
        );
    }
  },
};

function withNewName(
  text: StoredText,
  before: ConfigurationDescriptor,
  after: ConfigurationDescriptor,
): Partial<StoredText> {
  const literals = new Set<unknown>();
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    if (literals.has(node)) return { ...node, value: fullName(after) };
    const renamed = mapNamedObjects(node, (alias, name) =>
      alias.oid === REGCONFIG.oid && name === fullName(before) ? fullName(after) : undefined,
    );
    const expr = node as Expr;
    if (renamed !== undefined && !literals.has((expr as Cast).operand)) return renamed;
    const isOfSearch = expr.kind === 'function call' && /tsvector|tsquery|^ts_/.test(expr.name);
    const named = isOfSearch ? configurationNamedBy(expr.args[0]) : undefined;
    if (named?.schema === before.schema && named.name === before.name) literals.add(named.literal);
    return mapChildren(node, change);
  };
  const place = { schema: after.schema, name: keyNameOf(after) };
  return {
    sql: text.rewritten(<T>(tree: T) => change(tree) as T),
    uses: text.uses.map((use) => (use.relationId === after.id ? { ...use, ...place } : use)),
  };
}

export const DICTIONARY_KIND: DescriptorKind<DictionaryDescriptor> = {
  ...descriptorOperations('text search dictionary'),
  references: () => [],
  remap: (dictionary, ids) => ({ ...dictionary, id: ids(dictionary.id) }),
  checkMove: requireFreePlace,
};
