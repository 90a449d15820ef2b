// A fake ChatGPT account, and the account data that Codex requests before its first model call.

const ACCOUNT = 'account-of-the-test';

const claims = {
  email: 'user@example.com',
  exp: 4_102_444_800,
  'https://api.openai.com/auth': {
    chatgpt_plan_type: 'plus',
    chatgpt_account_id: ACCOUNT,
    chatgpt_user_id: 'user',
  },
};
const token = [{ alg: 'none' }, claims, 'unsigned']
  .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
  .join('.');

/** The content of Codex's `auth.json`. */
export const CHATGPT_SIGN_IN = {
  auth_mode: 'chatgpt',
  tokens: { id_token: token, access_token: token, refresh_token: 'dummy', account_id: ACCOUNT },
  last_refresh: '2099-01-01T00:00:00Z',
};

/** JSON responses, by host and path. */
export const CHATGPT_DOCUMENTS: Readonly<Record<string, object>> = {
  'chatgpt.com/backend-api/wham/accounts/check': {
    accounts: [
      {
        id: ACCOUNT,
        plan_type: 'plus',
        structure: 'personal',
        workspace_backend_origin: 'https://chatgpt.com',
        account_routing_override: 'NO_CONSTRAINT',
      },
    ],
    account_ordering: [ACCOUNT],
    default_account_id: ACCOUNT,
  },
};
