"""The backend of the chat. app.py puts it together."""
