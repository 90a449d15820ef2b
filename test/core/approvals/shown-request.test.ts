import { expect, it } from 'vitest';
import { withoutCredentials } from '../../../core/approvals/shown-request.ts';

const TOKEN = 'AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw';
const UUID = '3f2504e0-4f89-41d3-9a0c-0305e82c3301';
const WALLET = '0x52908400098527886E0F7030069857D2E4169EE7';

it.each([
  [`/bot12:${TOKEN}/send`, '/bot12:AAHd[redacted]/send'],
  [`/v2/${TOKEN}`, '/v2/AAHd[redacted]'],
  [`/services/T0/B0/${TOKEN}`, '/services/T0/B0/AAHd[redacted]'],
  [`/api/webhooks/12/${TOKEN}`, '/api/webhooks/12/AAHd[redacted]'],
  [`/hooks/${UUID}`, '/hooks/3f25[redacted]'],
  [`/send?api_key=${UUID}`, '/send?api_key=3f25[redacted]'],
  [`/send?accessToken=${TOKEN}`, '/send?accessToken=AAHd[redacted]'],
])('the token in %s is abbreviated', (target, shown) => {
  expect(withoutCredentials(target, {}).target).toBe(shown);
});

it.each([
  `/${WALLET}/transfer`,
  '/accounts/services/DE89370400440532013000/pay',
  `/swap?token=${WALLET}`,
  `/${UUID}/cancel`,
])('the payee or id in %s is shown in full', (target) =>
  expect(withoutCredentials(target, {}).target).toBe(target),
);

it("a key in the query is abbreviated, but a payment's destination is shown in full", () => {
  const target = `/pay/DE89370400440532013000?to=${WALLET}&api_key=`;
  expect(withoutCredentials(target + TOKEN, { to: WALLET, api_key: TOKEN })).toEqual({
    target: `${target}AAHd[redacted]`,
    args: { to: WALLET, api_key: 'AAHd[redacted]' },
  });
});
