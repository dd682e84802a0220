/** Turns on Node's source maps and compile cache. Both apply only to the files that are loaded afterwards. */
import modules from 'node:module';
import path from 'node:path';
import process from 'node:process';
import { packageRoot } from '../../app/host/package.ts';

modules.setSourceMapsSupport(true, { ...modules.getSourceMapsSupport(), nodeModules: true });

// Cached code would make the coverage of the user's own modules imprecise.
if (process.env['NODE_V8_COVERAGE'] === undefined) {
  // Node's default is the shared temporary directory, where another user could plant code.
  modules.enableCompileCache(path.join(packageRoot(), 'dist/.cache'));
}
