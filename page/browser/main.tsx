// Starts the page.

import { render } from 'preact';
import { App } from './app.tsx';
import { followHistory } from './data/address.ts';
import { startClock } from './data/clock.ts';
import { startSession } from './data/session.ts';
import { keepFocus } from './parts/keep-focus.ts';
import { restoreTheme } from './parts/theme-button.tsx';

const root = document.getElementById('page') ?? document.body;
startSession();
restoreTheme();
followHistory();
startClock();
keepFocus(root);
render(<App />, root);
