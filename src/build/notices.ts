/** Writes dist/NOTICES.txt: the sources and license texts of the data files that the bundle contains. */
import fs from 'node:fs';
import path from 'node:path';
import type { Plugin } from 'rolldown';

interface DataFile {
  readonly source: string;
  readonly license: string;
}

/**
 * The files in `licenses`, by the words with which a data file names them. Each file says where its text comes from.
 * test/e2e/package.test.ts fails if a data file names any other license.
 */
const LICENSES = {
  'PostgreSQL License': 'postgresql.txt',
  'Unicode License': 'unicode.txt',
  'BSD 3-Clause License': 'snowball.txt',
  'RFC 3454': 'rfc-3454.txt',
  'Public domain': 'tz.txt',
};

const PREFACE =
  'Quorate is licensed under the Apache License 2.0: see LICENSE. Its code contains the following data files of ' +
  "others. The console's scripts begin with the licenses of the libraries that they contain.";

export function dataNotices(): Plugin {
  return {
    name: 'data-notices',
    generateBundle() {
      const files = Array.from(this.getModuleIds())
        .filter((id) => id.endsWith('.json'))
        .map((id) => path.relative('.', id).replaceAll(path.sep, '/'))
        .sort()
        .map((file) => ({ file, data: JSON.parse(fs.readFileSync(file, 'utf8')) as DataFile }));
      const sections = Object.entries(LICENSES).flatMap(([name, text]) => [
        `==== ${name}`,
        files
          .filter(({ data }) => data.license.includes(name))
          .map(({ file, data }) => `${file}\n  Source: ${data.source}`)
          .join('\n'),
        fs.readFileSync(`src/build/licenses/${text}`, 'utf8'),
      ]);
      const source = [PREFACE, ...sections].join('\n\n');
      this.emitFile({ type: 'asset', fileName: 'NOTICES.txt', source });
    },
  };
}
