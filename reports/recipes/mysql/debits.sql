CREATE TABLE debits (
  -- Without strict mode, only the CHECK stops a long ID from being cut short.
  id VARBINARY(256) PRIMARY KEY CHECK (LENGTH(id) < 256),
  account BIGINT NOT NULL
) ENGINE = InnoDB;
