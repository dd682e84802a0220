/** What the console passes to each of its tabs. */
import type { About } from '../api.ts';
import type { Prompt } from './act/use-prompt.ts';
import type { Login } from './net/sql-session.ts';
import type { ViewerSessions } from './net/viewer-sessions.ts';

export interface ViewProps {
  readonly about: About;
  readonly isShown: boolean;
  readonly login: Login;
  /** Returns false if the user chose to keep the current login, to save the prompt's work. */
  readonly onLogin: (login: Login) => boolean;
  readonly sessions: ViewerSessions;
  readonly prompt: Prompt;
}
