// Recognizes domains under which anyone can get a host or a mailbox.

import { wordsIn } from '../action/tool-words.ts';

/** The most used entries of the Public Suffix List's private section, their parents, and public mail providers. */
const SHARED = new Set(
  wordsIn(`amazonaws.com s3.amazonaws.com appspot.com azurewebsites.net blob.core.windows.net windows.net blogspot.com
    cloudfront.net cloudfunctions.net deno.dev duckdns.org firebaseapp.com fly.dev github.io githubusercontent.com
    gitlab.io googleapis.com herokuapp.com netlify.app ngrok.app ngrok.io ngrok-free.app onrender.com pages.dev
    readthedocs.io replit.app run.app supabase.co trycloudflare.com vercel.app web.app workers.dev
    gmail.com hotmail.com icloud.com outlook.com proton.me yahoo.com`),
);

/** Matches a top-level domain that is open to the public, or the usual second levels of a country. */
const REGISTRY =
  /^(?:com|net|org|io|ai|app|dev|info|biz|xyz|cloud|(?:(?:ac|com?|edu|gov|ne|net|or|org)\.)?[a-z]{2})$/;

/** Whether the domain is a well-known public suffix or mail provider. It does not know the whole Public Suffix List. */
export function isSharedDomain(domain: string): boolean {
  return SHARED.has(domain) || REGISTRY.test(domain);
}
