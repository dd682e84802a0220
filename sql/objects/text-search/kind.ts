/** Text search configurations and dictionaries as catalog objects. */
import { FIRST_OBJECT_ID } from '../../catalog/store/catalog-keys.ts';
import { addressAt, addressOf, dependency } from '../../catalog/dependencies.ts';
import type {
  ConfigurationDescriptor,
  DictionaryDescriptor,
} from '../../catalog/types/search-objects.ts';
import type { DescriptorKind } from '../../ddl/object-kind.ts';
import { rejectIfInStoredValues } from './search-objects.ts';
import { SHIPPED_DICTIONARIES } from '../../types/search/shipped.ts';
import { descriptorOperations, requireFreePlace } from '../common-operations.ts';
import { remapConfiguration } from '../remap.ts';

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
};

export const DICTIONARY_KIND: DescriptorKind<DictionaryDescriptor> = {
  ...descriptorOperations('text search dictionary'),
  references: () => [],
  remap: (dictionary, ids) => ({ ...dictionary, id: ids(dictionary.id) }),
  checkMove: requireFreePlace,
};
