PRAGMA journal_mode = WAL;

CREATE TABLE IF NOT EXISTS users (name TEXT PRIMARY KEY, salt BLOB NOT NULL, password_hash BLOB NOT NULL);
CREATE TABLE IF NOT EXISTS sessions (
    cookie_hash BLOB PRIMARY KEY,
    user TEXT NOT NULL REFERENCES users,
    expires REAL NOT NULL
);
CREATE TABLE IF NOT EXISTS attempts (address TEXT NOT NULL, time REAL NOT NULL);

-- AUTOINCREMENT never uses an id twice, so no old token fits a new room.
CREATE TABLE IF NOT EXISTS rooms (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS members (
    user TEXT NOT NULL REFERENCES users,
    room INTEGER NOT NULL REFERENCES rooms,
    invited_by TEXT REFERENCES users, -- This is NULL once the user has joined.
    PRIMARY KEY (user, room)
);

-- SQLite has one writer at a time, so the ids of both tables ascend in the order of the commits.
CREATE TABLE IF NOT EXISTS messages (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    room INTEGER NOT NULL REFERENCES rooms,
    user TEXT NOT NULL REFERENCES users,
    text TEXT NOT NULL,
    time REAL NOT NULL,
    key TEXT NOT NULL,
    UNIQUE (user, key)
);
CREATE INDEX IF NOT EXISTS messages_by_room ON messages (room, id);
CREATE TABLE IF NOT EXISTS outbox (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    channel TEXT NOT NULL,
    data TEXT NOT NULL,
    key TEXT NOT NULL
);
