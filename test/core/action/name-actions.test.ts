import { expect, it } from 'vitest';
import { ACTIONS, withBroaderActions } from '../../../core/action/actions.ts';
import { actionsOfName, actionsOfOperation, mayWrite } from '../../../core/action/name-actions.ts';
import { wordsIn } from '../../../core/action/tool-words.ts';

const NAMES = {
  DeleteFiles: 'delete-cloud-file files.remove removeDirectories rmdir',
  SendMail:
    'reply-to-all-mail email_send GMAIL_REPLY_TO_THREAD mcp__outlook__send drafts.send RESEND_SEND_EMAIL mcp__sendgrid__send_to_list find_and_forward_email',
  MakePayments:
    'payouts_create wireFunds book_flight place_order pay_bill create_transfer initiate_bank_transfer',
  ForcePush: 'git_push_force',
  Push: 'push_branch mcp__git__push merge_pr',
  SendMessage: 'chat.postMessage send_sms tickets_add_comment add_inline_comment mcp__telegram__send',
  ChangeAccess: 'share_document grant_role add_collaborator resetPassword permissions.create',
  DeleteData:
    'volumes_delete drop_search_index mongo_drop_search_index delete_list list_item_delete delete_file_comment empty_trash',
  Publish: 'deploy_site releases.create',
};

it.each(ACTIONS.flatMap((action) => wordsIn(NAMES[action]).map((name) => [name, action] as const)))(
  'recognizes %s as %s',
  (name, action) => expect(actionsOfName(name)).toEqual(withBroaderActions([action])),
);

it.each(
  wordsIn(`get_post list_post_comments list_trash get_refund transfer_list email_send_status get_delete_status
    list_shared_files search_sent_mail mcp__send__list_emails drive_get_share_link slack_list_invite_links
    create_reply_draft create_payment_link PushNotification delete_lines drag_and_drop_item restore_from_trash
    transfer_to_agent mailbox address_book postgres RESEND_LIST_EMAILS gmail_draft_reply git_stash_push
    update_transaction_category mcp__memory-bank__move_file remove_file_from_context
    gitlab_merge_request_list_notes azure_file_share_check_name`),
)('finds no action in %s', (name) => expect(actionsOfName(name)).toEqual([]));

it.each(
  wordsIn(`slack_list_channels jira_search_issues snowflake-list_schemas google_drive_search_files
    gitlab_list_merge_requests atlas-list-db-users confluence_check_content_permissions db_count_rows
    browser_navigate open_url go_to_page firecrawl_scrape resolve-library-id`),
)('knows that %s only reads', (name) => expect(mayWrite(name)).toBe(false));

it.each(
  wordsIn(`drop_search_index rebuild_search_index mongo_drop_search_index todo_list_add_items mailing_list_subscribe
    archive_list_items hotel_check_in library_check_out_book wandb_log_metric db_query_run open_ticket
    resolve_incident delete_visit_link app_delete_visit_link
    frobnicate_search_index`),
)('assumes that %s writes', (name) => expect(mayWrite(name)).toBe(true));

const NAMES_OF_0_5 = {
  DeleteFiles: 'delete_files delete_dir remove_folder remove_directory file_delete rmdir',
  SendMail:
    'send_emails forward_mail send_gmail_message gmail_send gmail_send_message gmail_send_draft reply_to_email',
  MakePayments: `make_payment process_payment capture_payment create_charge create_payout send_funds transfer_money
    create_payment_intent charge_card pay_invoice pay_order`,
  ForcePush: 'force_push',
};

it.each(Object.entries(NAMES_OF_0_5))(
  'still recognizes the names of %s from 0.5, after any prefix',
  (action, names) => {
    const spellings = wordsIn(names)
      .flatMap((name) => [name, name.replaceAll('_', '')])
      .flatMap((name) =>
        ['', 'acme.', 'search_', 'mcp__fetch__', 'execute_', 'link_', 'user_'].map((prefix) => prefix + name),
      );
    expect(spellings.filter((name) => !actionsOfName(name).some((each) => each === action))).toEqual([]);
  },
);

it("takes the noun of an operation from its tool's name", () => {
  expect(actionsOfOperation('send', 'email')).toContain('SendMail');
  expect(actionsOfOperation('send', 'keyboard')).toEqual([]);
});
