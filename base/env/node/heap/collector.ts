/** Access to V8's garbage collector, without a flag on the command line. */
import v8 from 'node:v8';
import vm from 'node:vm';
import { lazy } from '../../../lazy.ts';

/** Runs a full collection, or with `minor` a collection of the young generation. */
type Collect = (options?: { readonly type: 'minor' }) => void;

export const collector = lazy((): Collect => {
  // V8 gives `gc` only to contexts that are created while the flag is set.
  v8.setFlagsFromString('--expose-gc');
  return vm.runInNewContext('gc') as Collect;
});
