// Entry point of the web UI.

import { render } from 'preact';
import { App } from './app.tsx';
import { watchHistory } from './data/address.ts';
import { startClock } from './data/clock.ts';
import { startSession } from './data/session.ts';
import { keepFocus } from './parts/keep-focus.ts';
import { restoreTheme } from './parts/theme-button.tsx';

const root = document.getElementById('page') ?? document.body;
startSession();
restoreTheme();
watchHistory();
startClock();
keepFocus(root);
render(<App />, root);
