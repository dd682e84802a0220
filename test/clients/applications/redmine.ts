/** Drives Redmine, an issue tracker on Rails, through its REST API. */
import fs from 'node:fs';
import path from 'node:path';
import { freePort } from '../../support/free-ports.ts';
import type { Api, Application, Harness } from './harness.ts';
import { CLIENT_COUNT, jsonApi } from './harness.ts';

const INSTALLED = '/usr/share/redmine';
const API_KEY = '0'.repeat(40);

export const redmine: Application = {
  name: 'redmine',
  from: 'debian',
  packages: ['redmine', 'redmine-pgsql', 'dbconfig-no-thanks', 'puma'],
  drive,
};

interface Issue {
  readonly issue: { readonly id: number };
}

async function drive(harness: Harness): Promise<void> {
  const api = await startRedmine(harness, harness.url);
  const createProject = (name: string): Promise<{ project: { id: number } }> =>
    api('POST', 'projects.json', { project: { name, identifier: name } });
  const main = await createProject('main');
  const createIssue = (fields: object): Promise<Issue> =>
    api('POST', 'issues.json', {
      issue: { project_id: main.project.id, subject: 'a bug', ...fields },
    });

  const issues = await harness.measure('create an issue', () => createIssue({}));
  const issueOf = (i: number): number | undefined => issues[i % issues.length]?.issue.id;
  const subtasks = await harness.measure('create a subtask', (_, client) =>
    createIssue({ parent_issue_id: issueOf(client) }),
  );
  await harness.measure('add a note', (i) =>
    api('PUT', `issues/${issueOf(i)}.json`, { issue: { notes: `note ${i}` } }),
  );
  await harness.measure('log time', (i) =>
    api('POST', 'time_entries.json', {
      time_entry: { issue_id: issueOf(i), hours: 1, activity_id: 9 },
    }),
  );
  await harness.measure('create a wiki page', (i) =>
    api('PUT', `projects/main/wiki/Page${i}.json`, { wiki_page: { text: `text ${i}` } }),
  );
  const projects = await harness.measure('create a project', (i) => createProject(`project-${i}`));

  const count = async (place: string): Promise<number> =>
    (await api<{ total_count: number }>('GET', place)).total_count;
  harness.check(
    'every created project is listed',
    await count('projects.json'),
    projects.length + 1,
  );
  // This filter reads the nested set, in which each new subtask moves the bounds of its ancestors.
  let descendants = 0;
  for (let i = 0; i < CLIENT_COUNT; i++) {
    descendants += await count(`issues.json?limit=1&parent_id=~${issueOf(i)}`);
  }
  harness.check('every subtask is below its parent', descendants, subtasks.length);
}

/** Copies Redmine, so that its configuration, logs and caches stay out of the system's directories. */
function copyRedmine(root: string): void {
  const systemLinks = ['instances', 'Gemfile.lock', 'config/database.yml'];
  const filter = (file: string): boolean => !systemLinks.includes(path.relative(INSTALLED, file));
  fs.cpSync(INSTALLED, root, { recursive: true, filter });
  fs.writeFileSync(path.join(root, 'Gemfile.local'), "gem 'pg'\ngem 'puma'\n");
  const config = path.join(root, 'instances/default/config');
  fs.mkdirSync(config, { recursive: true });
  fs.writeFileSync(path.join(config, 'secret_key.txt'), 'a secret that only this test uses');
  const database = `production: { adapter: postgresql, pool: ${2 * CLIENT_COUNT} }`;
  fs.writeFileSync(path.join(config, 'database.yml'), database);
}

export async function startRedmine(harness: Harness, databaseUrl: string): Promise<Api> {
  const cwd = path.join(harness.dir, 'redmine');
  copyRedmine(cwd);
  const env = {
    DATABASE_URL: databaseUrl,
    RAILS_ENV: 'production',
    RAILS_LOG_TO_STDOUT: 'true',
  };
  const run = (title: string, ...command: string[]): Promise<void> =>
    harness.run(title, { command, env, cwd });
  await run('bundle', 'bundle', 'install', '--local');
  await run('migrations', 'bin/rake', 'db:migrate');
  const setUp = `
    Redmine::DefaultData::Loader.load('en')
    Setting.rest_api_enabled = '1'
    admin = User.find_by_login('admin')
    admin.update_column(:must_change_passwd, false)
    Token.create!(user: admin, action: 'api').update_column(:value, '${API_KEY}')`;
  await run('default data', 'bin/rails', 'runner', setUp);
  const address = `127.0.0.1:${await freePort()}`;
  const command = ['puma', '--bind', `tcp://${address}`, '--threads', String(CLIENT_COUNT)];
  await harness.serve({ command, env, cwd }, `http://${address}/robots.txt`);
  return jsonApi(`http://${address}`, { 'x-redmine-api-key': API_KEY });
}
