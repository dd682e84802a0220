/** Extensions as catalog objects, and their built-in members: operator classes and dictionaries. */
import { must } from '../../../base/assert.ts';
import { wait } from '../../../base/steps.ts';
import { addressAt, dependency } from '../../catalog/dependencies.ts';
import { OPERATOR_CLASS_LIST } from '../../catalog/tables/operator-classes.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { ExtensionEntry } from '../../catalog/store/catalog-entries.ts';
import type { ObjectKind } from '../../ddl/object-kind.ts';
import { EXTENSIONS, typeOidsOf } from '../../extensions/all-extensions.ts';
import { COORD } from '../../coord/coord-schema.ts';
import { schemaAddress } from '../schema/kind.ts';
import { removeExtension } from './extensions.ts';
import { SHIPPED_DICTIONARIES } from '../../types/search/shipped.ts';
import { noComment, noDependencies, nothing } from '../common-operations.ts';

interface Member {
  readonly classId: number;
  readonly oid: number;
  readonly extension: string;
  readonly description: string;
}

function allMembers(): Member[] {
  const classes = OPERATOR_CLASS_LIST.flatMap(({ oid, name, method, extension }) => {
    const description = `operator class ${name} for access method ${method}`;
    return extension === undefined
      ? []
      : { classId: CLASS.operatorClass, oid, extension, description };
  });
  const oid = must(SHIPPED_DICTIONARIES.get('unaccent'));
  return [
    ...classes,
    {
      classId: CLASS.dictionary,
      oid,
      extension: 'unaccent',
      description: 'text search dictionary unaccent',
    },
  ];
}

export const EXTENSION_MEMBER_KIND: ObjectKind<Member> = {
  find: (_source, { id }) => wait(allMembers().find(({ oid }) => oid === id)),
  catalogAddress: ({ id }) => [must(allMembers().find(({ oid }) => oid === id)).classId, id],
  describe: (_editor, { description }) => description,
  impliedDependencies: noDependencies,
  drop: nothing,
  setComment: noComment,
};

export const EXTENSION_KIND: ObjectKind<ExtensionEntry> = {
  *find({ catalog }, { id }) {
    return (yield* catalog.entries.extensions()).find(({ oid }) => oid === id);
  },
  catalogAddress: ({ id }) => [CLASS.extension, id],
  describe: (_editor, { name }) => `extension ${name}`,
  drop: removeExtension,
  dropPass: 'containers',
  setComment: ({ catalog }, { oid }, text) =>
    catalog.entries.writeComment({ catalog: CLASS.extension, object: oid, text }),

  *impliedDependencies(editor, { name, oid, schema }) {
    const members = allMembers()
      .filter(({ extension }) => extension === name)
      .map((member) => addressAt('extension member', member.oid));
    for (const typeId of typeOidsOf(name)) members.push(addressAt('type', typeId));
    if (name === COORD) members.push(yield* schemaAddress(editor, schema));
    const edges = members.map((member) =>
      dependency(member, addressAt('extension', oid), 'extension'),
    );
    for (const other of yield* editor.catalog.entries.extensions()) {
      if (EXTENSIONS.get(other.name)?.requires?.includes(name) === true)
        edges.push(dependency(addressAt('extension', other.oid), addressAt('extension', oid)));
    }
    return edges;
  },
};

export function extensionOfMember(oid: number): string | undefined {
  return allMembers().find((member) => member.oid === oid)?.extension;
}
