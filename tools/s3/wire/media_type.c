#include "tools/s3/wire/media_type.h"

#include <string.h>
#include <strings.h>

static const struct {
	const char *extension, *type;
} types[] = {
	{"avif", "image/avif"},
	{"css", "text/css"},
	{"csv", "text/csv"},
	{"gif", "image/gif"},
	{"htm", "text/html"},
	{"html", "text/html"},
	{"ico", "image/vnd.microsoft.icon"},
	{"jpeg", "image/jpeg"},
	{"jpg", "image/jpeg"},
	{"js", "text/javascript"},
	{"json", "application/json"},
	{"m3u8", "application/vnd.apple.mpegurl"},
	{"mjs", "text/javascript"},
	{"mp3", "audio/mpeg"},
	{"mp4", "video/mp4"},
	{"ogg", "audio/ogg"},
	{"pdf", "application/pdf"},
	{"png", "image/png"},
	{"svg", MEDIA_TYPE_SVG},
	{"txt", "text/plain"},
	{"vtt", "text/vtt"},
	{"wasm", "application/wasm"},
	{"webm", "video/webm"},
	{"webmanifest", "application/manifest+json"},
	{"webp", "image/webp"},
	{"woff", "font/woff"},
	{"woff2", "font/woff2"},
	{"xml", "application/xml"},
	{"zip", "application/zip"},
};

static bool ends_with(const char *s, size_t len, const char *end)
{
	return len >= strlen(end) && !strncasecmp(s + len - strlen(end), end, strlen(end));
}

/*
 * These are the HTML and XML types of the MIME Sniffing standard, and types that can contain them.
 * A browser takes the last type of a list.  It guesses an invalid one, but with nosniff never HTML.
 */
bool media_type_is_page(const char *type)
{
	size_t len;

	type += strspn(type, " \t");
	len = strcspn(type, "; \t(");
	return strchr(type, ',') || !strncasecmp(type, "multipart/", strlen("multipart/")) ||
	       ends_with(type, len, "/html") || ends_with(type, len, "/xml") ||
	       ends_with(type, len, "+xml") || ends_with(type, len, "/xsl");
}

const char *media_type_of(const char *name)
{
	const char *dot = strrchr(name, '.');

	for (size_t n = 0; dot && n < sizeof types / sizeof *types; n++)
		if (!strcasecmp(dot + 1, types[n].extension))
			return types[n].type;
	return NULL;
}
