// Recognizes the SQL statements that delete data or change access.

/** Keywords are matched anywhere, even in strings, because dialects quote differently and can run a string as SQL. */
export const SQL_DELETION =
  /\b(?:delete\s+(?:\w+\s+)?from|truncate\s+[\w"`[]|drop\s+(?:table|database|schema|column|index|view|materialized|partition)\b)/i;

export const SQL_ACCESS_CHANGE =
  /(?:^|[;=\n])[ \t]*(?:grant|revoke)\s|\b(?:create|alter|drop)\s+(?:user|role|login|policy)\b/i;
