package script

import "strings"

// only lists all the names that scripts may use, for packages of which they get a small part. A
// name that a later version of Go adds to one of these is refused until it is listed here.
var only = map[string][]string{
	"io/ioutil": strings.Fields(`Discard NopCloser ReadAll`),

	"net": strings.Fields(`AddrError CIDRMask HardwareAddr IP IPMask IPNet IPv4 IPv4Mask IPv4allrouter IPv4allsys
		IPv4bcast IPv4len IPv4zero IPv6interfacelocalallnodes IPv6len IPv6linklocalallnodes IPv6linklocalallrouters
		IPv6loopback IPv6unspecified IPv6zero JoinHostPort ParseCIDR ParseError ParseIP ParseMAC SplitHostPort`),

	"net/http": strings.Fields(`CanonicalHeaderKey Cookie DetectContentType Header ParseCookie ParseHTTPVersion
		ParseSetCookie ParseTime SameSite SameSiteDefaultMode SameSiteLaxMode SameSiteNoneMode SameSiteStrictMode
		StatusText TimeFormat

		MethodConnect MethodDelete MethodGet MethodHead MethodOptions MethodPatch MethodPost MethodPut MethodTrace

		StatusContinue StatusSwitchingProtocols StatusProcessing StatusEarlyHints

		StatusOK StatusCreated StatusAccepted StatusNonAuthoritativeInfo StatusNoContent StatusResetContent
		StatusPartialContent StatusMultiStatus StatusAlreadyReported StatusIMUsed

		StatusMultipleChoices StatusMovedPermanently StatusFound StatusSeeOther StatusNotModified StatusUseProxy
		StatusTemporaryRedirect StatusPermanentRedirect

		StatusBadRequest StatusUnauthorized StatusPaymentRequired StatusForbidden StatusNotFound
		StatusMethodNotAllowed StatusNotAcceptable StatusProxyAuthRequired StatusRequestTimeout StatusConflict
		StatusGone StatusLengthRequired StatusPreconditionFailed StatusRequestEntityTooLarge StatusRequestURITooLong
		StatusUnsupportedMediaType StatusRequestedRangeNotSatisfiable StatusExpectationFailed StatusTeapot
		StatusMisdirectedRequest StatusUnprocessableEntity StatusLocked StatusFailedDependency StatusTooEarly
		StatusUpgradeRequired StatusPreconditionRequired StatusTooManyRequests StatusRequestHeaderFieldsTooLarge
		StatusUnavailableForLegalReasons

		StatusInternalServerError StatusNotImplemented StatusBadGateway StatusServiceUnavailable StatusGatewayTimeout
		StatusHTTPVersionNotSupported StatusVariantAlsoNegotiates StatusInsufficientStorage StatusLoopDetected
		StatusNotExtended StatusNetworkAuthenticationRequired`),

	"os": strings.Fields(`DirEntry FileInfo FileMode LinkError PathError
		ErrClosed ErrDeadlineExceeded ErrExist ErrInvalid ErrNotExist ErrPermission
		Expand IsExist IsNotExist IsPathSeparator IsPermission IsTimeout PathListSeparator PathSeparator
		ModeAppend ModeCharDevice ModeDevice ModeDir ModeExclusive ModeIrregular ModeNamedPipe ModePerm ModeSetgid
		ModeSetuid ModeSocket ModeSticky ModeSymlink ModeTemporary ModeType SEEK_CUR SEEK_END SEEK_SET`),

	"path/filepath": strings.Fields(`Base Clean Dir ErrBadPattern Ext FromSlash HasPrefix IsAbs IsLocal Join
		ListSeparator Localize Match Rel Separator SkipAll SkipDir Split SplitList ToSlash VolumeName WalkFunc`),

	// This is the interface of its version 3: the options and plugins of version 4 would not see
	// the methods of a script's types.
	yamlPath: strings.Fields(`Marshal Unmarshal NewEncoder NewDecoder Encoder Decoder Marshaler Unmarshaler IsZeroer
		LoadError LoadErrors Mark Node Kind DocumentNode SequenceNode MappingNode ScalarNode AliasNode Style TaggedStyle
		DoubleQuotedStyle SingleQuotedStyle LiteralStyle FoldedStyle FlowStyle`),
}
