/* log_setting: where the daemon logs, and how much.  The options log= and loglevel= choose. */
#ifndef VS_TOOLS_LOG_SETTING_H
#define VS_TOOLS_LOG_SETTING_H

enum log_target {
	LOG_TARGET_DEFAULT, /* stderr with -f, else DATA_DIR/veristore.log; syslog for a client */
	LOG_TARGET_FILE,
	LOG_TARGET_SYSLOG,
	LOG_TARGET_STDERR,
};

enum log_level {
	LOG_LEVEL_ERROR,
	LOG_LEVEL_WARNING,
	LOG_LEVEL_INFO,
	LOG_LEVEL_DEBUG,
};

#endif
