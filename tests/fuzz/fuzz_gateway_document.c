/*
 * fuzz_gateway_document: the XML bodies of S3 requests, and the attributes that root can set on a
 * mount.  And any name, written as XML, gives a well-formed document.
 */
#include "engine/base/assert.h"
#include "tools/s3/common/xml.h"
#include "tools/s3/server/document.h"
#include "tools/s3/server/upload.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void on_root(void *arg, const char *name)
{
	(void)arg;
	vs_assert(!strcmp(name, "Key"));
}

static void on_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	on_root(arg, name);
	vs_assert(depth == 1 && (!text || text_is_utf8(text)));
}

static void write_as_name(struct bytes input)
{
	struct text name = {0}, xml = {0};

	text_add(&name, input);
	text_xml(&xml, "Key", text_string(&name));
	vs_assert(xml_read(bytes_of(xml.p, xml.len),
			   &(struct xml_reader){on_root, on_element, NULL}));
	text_fini(&name);
	text_fini(&xml);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const struct bytes input = bytes_of(data, len);
	char location[DOCUMENT_LOCATION_MAX];
	struct document_parts parts;
	struct document_keys keys;
	struct meta_part part;
	struct version version;

	(void)document_location(input, location);
	if (!document_keys(input, &keys))
		vs_assert(keys.count && keys.count <= DOCUMENT_KEYS_MAX);
	text_fini(&keys.strings);
	if (!document_parts(input, &parts))
		vs_assert(parts.count && parts.part[parts.count - 1].number <= UPLOAD_PARTS_MAX);
	free(parts.part);
	meta_version_of(&(struct files_attr){.mode = S_IFDIR}, input, &version);
	vs_assert(version.attr.size <= VFS_PLACE_XATTR_MAX);
	(void)meta_parts_get(input, SUM_CRC32, 2, &part);
	write_as_name(input);
	return 0;
}
