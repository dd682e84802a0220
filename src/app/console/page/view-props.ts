/** What the console passes to each of its tabs. */
import type { About } from '../api.ts';
import type { Prompt } from './act/use-prompt.ts';
import type { Login } from './net/sql-session.ts';
import type { ViewerSessions } from './net/viewer-sessions.ts';

export interface ViewProps {
  readonly about: About;
  readonly isShown: boolean;
  readonly login: Login;
  readonly onLogin: (login: Login) => void;
  readonly sessions: ViewerSessions;
  readonly prompt: Prompt;
}
