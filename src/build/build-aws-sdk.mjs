// Bundles the AWS SDK's credential providers, in the versions of the lock file. An installation of the package ignores
// that file, and would get releases of the SDK that do not support Node.js 20.
import { rmSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import path from 'node:path';
import { build } from 'rolldown';
import { MINIFY } from './build-minify.mjs';

/** Returns the paths of the modules that the bundle contains. */
export async function buildAwsSdk(dist) {
  const input = path.join(dist, 'src/app/host/stores/aws-sdk.js');
  const file = input.replace(/js$/, 'cjs');
  const { output } = await build({
    input,
    platform: 'node',
    logLevel: 'warn',
    output: {
      file,
      format: 'cjs',
      codeSplitting: false,
      minify: MINIFY,
      postBanner: '// Contains libraries: see NOTICES.txt in dist.',
    },
  });
  const [{ imports, dynamicImports, fileName, moduleIds }] = output;
  const missing = [...imports, ...dynamicImports].filter(
    (name) => name !== fileName && !isBuiltin(name),
  );
  if (missing.length > 0) throw new Error(`${file} lacks ${missing.join(', ')}: run "npm install"`);
  rmSync(input);
  rmSync(`${input}.map`);
  return moduleIds;
}
