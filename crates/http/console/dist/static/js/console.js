var E,ko,Rn,Ce,Tn,Wt,$o,Ht,So,Mn,Cn,Rs,ht=Symbol.for("pv"),Vt={},Gt=[],Ms=/^m(i|n|o|s|text|space)$/,Eo=Array.isArray,Nn=Gt.slice,Ue=Object.assign;function Be(e){
e&&e.parentNode&&e.remove()}function To(e,t,n){var o,s,i,a={},l=arguments.length;for(i in t)i=="key"?o=t[i]:i=="ref"&&typeof e!="function"?s=t[i]:a[i]=t[i];return l>
2&&(a.children=l>3?Nn.call(arguments,2):n),mt(e,a,o,s,null)}function mt(e,t,n,o,s){var i={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:ht,__v:s||++ko,__i:-1,__u:0};return!s&&E.vnode&&E.
vnode(i),i}function k(e){return e.children}function nt(e,t){this.props=e,this.context=t,this.__g=0}function je(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&je(e.__,e.__i+1)}function wo(e){(8&e.__g||(e.__g|=8,Ce.push(e),Wt++))&&Tn==
E.debounceRendering||((Tn=E.debounceRendering)||queueMicrotask)(Co)}function Co(){try{for(var e,t,n,o,s,i,a,l=1;Ce.length;)if(E.__k&&E.__k(),Ce.length>l&&Ce.sort(
$o),e=Ce.shift(),l=Ce.length,e&&8&e.__g&&(s=e.__P)&&(o=(t=e.__v).__e,i=[],a=[],(n=Ue({constructor:ht},t)).__v=t.__v+1,E.vnode&&E.vnode(n),Ln(s,n,t,e.__n,s.namespaceURI,
32&t.__u?[o]:null,i,o||je(t),32&t.__u,a),n.__v=t.__v,n.__.__k[n.__i]=n,Lo(i,n,a),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(u){return u&&(n.__e=u.__e)})}finally{(Wt=Ce.length)&&(Tn||queueMicrotask)(Co)}}function Ro(e,t,n,o,s,i,a,l,u,f,c){var p,m,d,h,g,b,_,$=o.__k||Gt;for(Eo(
t)||(t=[t]),u=Ns(n,t,$,u,b=t.length),p=0;p<b;p++)(d=n.__k[p])!=null&&(m=~d.__i&&$[d.__i]||Vt,d.__i=p,_=Ln(e,d,m,s,i,a,l,u,f,c),h=d.__e,(m.ref!=d.ref||8&m.__u)&&
(m.ref&&On(m.ref,null,d,m),d.ref&&c.push(d.ref,d.__c||h,d)),g=g||h,!(4&d.__u)||d.__v&&u&&u==m.__e&&typeof d.type=="function"?typeof d.type=="function"&&_!==void 0?
u=_:h&&(u=h.nextSibling):u=Mo(d,u,e,!m.__v),m.__&&(m.__=m.__e=null),d.__u&=-21);return n.__e=g,u}function Ns(e,t,n,o,s){var i,a,l,u,f,c,p,m,d,h=n.length,g=h,b=0,
_=0,$=e.__k=Array(s);for(i=0;i<s;i++)(a=t[i])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=$[i]=mt(null,a):Eo(
a)?a=$[i]=mt(k,{children:a}):a.constructor===ht&&a.__b?a=$[i]=mt(a.type,a.props,a.key,a.ref,a.__v):$[i]=a,u=i+b,a.__=e,a.__b=e.__b+1,l=null,~(f=a.__i=Ls(a,n,u,g))&&
(g--,(l=n[f])&&(l.__u|=2)),l&&l.__v?(a.__u|=16,f==u-1?b--:f==u+1?b++:f!=u&&(f>u?b--:b++,_=1)):(~f||(s>h?b--:s<h&&b++),typeof a.type!="function"&&(a.__u|=4))):$[i]=
null;if(_){for(c=[],p=[],i=0;i<s;i++)if((a=$[i])&&16&a.__u){for(b=0,m=c.length;b<m;)c[d=b+m>>1]<a.__i?b=d+1:m=d;c[b]=a.__i,p[i]=b+1}for(b=c.length;i--;)p[i]&&(p[i]==
b?b--:$[i].__u|=4)}if(g)for(i=0;i<h;i++)!(l=n[i])||2&l.__u||(l.__e==o&&(o=je(l)),An(l,l));return o}function Mo(e,t,n,o){var s,i,a,l,u;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(s=e.__k)for(i=0;i<s.length;i++)(a=s[i])&&(a.__=e,t=Mo(a,t,n,!1));return t}for(t&&!t.parentNode&&(t=je(e))&&!t.parentNode&&(t=null),
l=e.__e,u=t;u&&u.nodeType==8;)u=u.nextSibling;for(l!=u&&(!o&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function Ls(e,t,n,o){var s,i=e.key,a=e.type,l=t[n],u=l&&!(2&l.__u);if(l===null&&i==null||u&&i==l.key&&a==l.type)return n;if(o>(u?1:0)){for(s=n-1;s>=0;s--)if((l=
t[s])&&!(2&l.__u)&&i==l.key&&a==l.type)return s;for(s=n+1;s<t.length;s++)if((l=t[s])&&!(2&l.__u)&&i==l.key&&a==l.type)return s}return-1}function xo(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Ft(e,t,n,o,s){var i,a;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||xo(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||xo(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(a=Cn[t]||(Cn[t]=Os(t)),(e.__a||(e.__a={}))[t]=Mn,i=t!=(t=t.replace(So,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,a,i):e.removeEventListener(t,a,i));else{if(s=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Os(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[Ht]==null)t[Ht]=Mn++;else if(t[Ht]<this.__a[e])return;return n(E.event?E.event(t):t)}}}function Ln(e,t,n,o,s,i,a,l,u,f){var c,p,
m,d,h,g,b,_,$,L,R,D,S,j,te,jt,ne,we,w=t.type;if(t.constructor!==ht)return null;128&n.__u&&(u=32&n.__u,c=n.__c.__z)&&(t.__u|=u,p=i=[],c.nodeType==8?l=Kt(c,i):i.push(
c),l=i[0]||l),(c=E.__b)&&c(t);e:if(typeof w=="function"){m=a.length;try{if(_=t.props,$=(c=w.prototype)&&c.render,L=(c=w.contextType)&&o[c.__c],R=c?L?L.props.value:
c.__:o,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):($?t.__c=d=new w(_,R):(t.__c=d=new nt(_,R),d.constructor=w,d.render=Ps),L&&L.sub(d),d.state||(d.state={}),d.__n=o,
d.__g|=8,d.__h=[],d.__k=[]),$&&(d.__s||(d.__s=d.state),w.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=Ue({},d.__s)),Ue(d.__s,w.getDerivedStateFromProps(_,d.
__s)))),h=d.props,g=d.state,d.__v=t,n.__c){if(_!==h&&$&&!w.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(_,R),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(_,d.__s,R)===!1){t.__v!=n.__v&&(d.props=_,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(x){x&&(x.__=t)}),Gt.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&a.push(d),l=je(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
_,d.__s,R),$&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(h,g,b)})}else $&&!w.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
$&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=R,d.props=_,d.__P=e,d.__g&=-5,D=E.__r,S=$?1:25;do d.__g&=-9,D&&D(t),c=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--S);$&&(Gt.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(o=Ue({},o,d.getChildContext())),$&&n.__c&&d.getSnapshotBeforeUpdate&&
(b=d.getSnapshotBeforeUpdate(h,g)),j=c&&c.type===k&&c.key==null?c.props.children:c,_.__P&&(c=l,s=(e=_.__P).namespaceURI,u=i=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(x){x&&An(x,x)}),n.__k=null),l=n.__k&&je(n,0)),l=Ro(e,j,t,n,o,s,i,a,l,u,f),_.__P&&(t.__e=null,l=c),t.__u&=-161,p&&p.some(Be),d.__h.length&&a.push(d),
1&d.__g&&(d.__g&=-4)}catch(x){if(a.length=m,t.__v=null,u||i)if(x&&x.then){if(t.__u|=128|u,i){for(~(ne=i.indexOf(l||void 0))||(ne=i.length);(we=i[ne-1])&&we.nodeType==
8;)ne--;for(;ne<i.length;ne++)if(we=i[ne])if(i[ne]=null,te){if(we==jt)break}else{if(we.nodeType!=8)break;we.data.startsWith("$s")&&(jt=Kt(te=we))}}if(!te){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;te=l}(c=Kt(te=t.__c.__z||(t.__c.__z=te)))?(t.__e=te,l=c):t.__e=l,l=l&&l.nextSibling}else i&&i.some(Be);else t.__e=
n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(H){H&&(H.__=t)}),x&&x.then||No(t),(c=n.__c)&&c.__v!=t&&((t.__c=c).__v=t),E.__e(x,t,n)}}else l=t.__e=As(n.__e,
t,n,o,s,i,a,u,f,e);return(c=E.diffed)&&c(t),l}function Kt(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.
data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function No(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(No))}function Lo(e,t,n){
for(var o=0;o<n.length;)On(n[o++],n[o++],n[o++]);E.__c&&E.__c(t,e),e.some(function(s){try{e=s.__h,s.__h=[],e.some(function(i){i.call(s)})}catch(i){E.__e(i,s.__v)}})}
function As(e,t,n,o,s,i,a,l,u,f){var c,p,m,d,h,g,b,_,$=n.props||Vt,L=t.props,R=t.type;if(R=="svg"?s="http://www.w3.org/2000/svg":R=="math"?s="http://www.w3.org/\
1998/Math/MathML":s||(s="http://www.w3.org/1999/xhtml"),i){for(c=0;c<i.length;c++)if((h=i[c])&&(R?h.localName==R:h.nodeType==3)){e=h,i[c]=null;break}}if(!e){if(_=
f.ownerDocument||document,!R)return _.createTextNode(L);e=_.createElementNS(s,R,L.is?L:f),l&&(E.__m&&E.__m(t,i),l=!1),i=null}if(R){if(f=R=="template"&&e.content||
e,i=R=="textarea"&&L.defaultValue!=null?null:i&&Nn.call(f.childNodes),!l&&i)for($={},c=0;c<e.attributes.length;c++)$[(h=e.attributes[c]).name]=h.value;for(c in $)
h=$[c],c=="dangerouslySetInnerHTML"?m=h:c=="children"||c in L||c=="value"&&"defaultValue"in L||c=="checked"&&"defaultChecked"in L||Ft(e,c,null,h,s);for(c in L)h=
L[c],c=="children"?d=h:c=="dangerouslySetInnerHTML"?p=h:c=="value"?g=h:c=="checked"?b=h:l&&typeof h!="function"||$[c]===h||Ft(e,c,h,$[c],s);p?(l||m&&(p.__html==
m.__html||p.__html==e.innerHTML)||(e.innerHTML=p.__html),t.__k=[]):(m&&(e.textContent=""),(R=="foreignObject"||s=="http://www.w3.org/1998/Math/MathML"&&Ms.test(
R))&&(s="http://www.w3.org/1999/xhtml"),Ro(f,d,t,n,o,s,i,a,i?i[0]:n.__k&&je(n,0),l,u),i&&i.some(Be)),l&&R!="textarea"||(c="value",R=="progress"&&g==null?e.removeAttribute(
c):g==null||g===e[c]&&(R!="progress"||g)||Ft(e,c,g,$[c],s),c="checked",b!=null&&b!=e[c]&&Ft(e,c,b,$[c],s))}else $===L||l&&e.data==L||(e.data=L);return e}function On(e,t,n,o){
try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(s){E.__e(s,n)}}function An(e,t,n){
var o,s,i,a;if(E.unmount&&E.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||On(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(l){
E.__e(l,t)}o.__P=o.__n=null}if(o=e.__k)for(a=0;a<o.length;a++)o[a]&&An(o[a],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(s=Kt(o,i=[]))&&
(o==e.__e&&i.some(Be),Be(s),Be(o)),Be(e.__e)),e.__e=e.__c=e.__=null}function Ps(e,t,n){return this.constructor(e,n)}function Oo(e,t){var n,o,s,i;E.__&&E.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=mt(k,{children:[e]}),s=[],i=[],Ln(t,t.__k,o||Vt,Vt,t.namespaceURI,o?null:t.firstChild?Nn.
call(t.childNodes):null,s,o?o.__e:t.firstChild,n,i),Lo(s,t.__k,i),t.__k.props.children=null}E={__e:function(e,t,n,o){for(var s,i,a;t=t.__;)if((s=t.__c)&&(t=s.__v)&&!(1&s.__g)){s.__g|=4;try{if((a=(i=s.constructor)&&i.getDerivedStateFromError)&&s.setState(
i.getDerivedStateFromError(e)),s.componentDidCatch&&(s.componentDidCatch(e,o||{}),a=1),a&&8&s.__g)return void(s.__g|=2)}catch(l){e=l}}throw Wt=0,e}},ko=0,Rn=function(e){
return e!=null&&e.constructor===ht},nt.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=Ue({},this.state)),typeof e=="function"&&(e=
e(Ue({},n),this.props)),e&&(Ue(n,e),this.__v&&(t&&this.__k.push(t),wo(this)))},nt.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),wo(
this))},nt.prototype.render=k,Ce=[],Wt=0,$o=function(e,t){return e.__v.__b-t.__v.__b},Ht=Symbol(),So=/(PointerCapture)$|Capture$/i,Mn=0,Cn={},Rs=0;var jo,oe,Ao,Pn=Object.is,bt=0,Fo=[],Qt=[],K=E,Po=K.__r,qo=K.diffed,Do=K.__c,Io=K.unmount;function zt(e){var t=jo++;K.__h&&K.__h(oe,t,bt||e),bt=0;var n=oe.__H||
(oe.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function v(e){return bt=1,qs(Ko,e)}function qs(e,t,n){var o,s=zt(2);return s.t=e,s.__c||(s.__=[n?n(t):Ko(void 0,
t),function(i){var a=(s.__N||s.__)[0],l=s.t(a,i);Pn(a,l)||(s.__N=[l,s.__[1]],s.__c.setState({}))}],s.__c=oe,oe.__f||(oe.__f=!0,oe.shouldComponentUpdate=(o=oe.shouldComponentUpdate,
function(i,a,l){var u=this.__H;if(!u)return!0;var f=!1,c=this.props!=i;if(u.__.some(function(m){m.__N&&(f=!0,Pn(m.__[0],m.__N[0])||(c=!0))}),o){var p=o.call(this,
i,a,l);return f?p||c:p}return!f||c}))),s.__}function O(e,t){var n=zt(3);!K.__s&&Dn(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,oe.__H.__h.push(n))}function ve(e,t){var n=zt(
4);!K.__s&&Dn(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,oe.__h.push(n))}function B(e){return bt=5,Fe(function(){return{current:e}},[])}function Fe(e,t){var n=zt(7);return Dn(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function Jt(e,t){return bt=8,Fe(function(){return e},t)}function Ho(e){for(var t,n=[],o=function(){try{gt(t)}catch(s){e?K.__e(s,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw s},n.push(t))}};t=Qt.shift();)o();Qt=n}function Ds(){
var e;do for(Ho(1);e=Fo.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(gt),t.__h.some(qn),t.__h=[]}catch(n){t.__h=[],K.__e(n,e.__v)}}while(Qt.length)}K.__k=Ho,
K.__r=function(e){Po&&Po(e);var t=e.__c,n=t.__H;n&&(oe==t?t.__h=[]:(n.__h.some(gt),n.__h.some(qn)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=
void 0})),oe=t,jo=0},K.diffed=function(e){qo&&qo(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&Uo(Fo.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),oe=null},
K.__c=function(e,t){t.some(function(n){try{n.__h.some(gt),n.__h=n.__h.filter(function(o){return!o.__||qn(o)})}catch(o){n.__h=[function(){throw o}]}}),Do&&Do(e,t)},
K.unmount=function(e){Io&&Io(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(s){try{if(s.__P&&s.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}s.__P=n,Uo(Qt.push(s))}else gt(s)}catch(i){t=i}}),o.__H=void 0,t&&K.__e(t,o.__v))};var Bo=typeof requestAnimationFrame=="function";function Is(e){
var t=function(){clearTimeout(n),Bo&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=Bo&&requestAnimationFrame(t)}function Uo(e){e!=1&&Ao==K.requestAnimationFrame||
((Ao=K.requestAnimationFrame)||Is)(Ds)}function gt(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function qn(e){e.__c=e.__()}function Dn(e,t){return!e||
e.length!=t.length||t.some(function(n,o){return!Pn(n,e[o])})}function Ko(e,t){return typeof t=="function"?t(e):t}var Bs=Symbol.for("preact-signals");function en(){if(xe>1)xe--;else{var e,t=!1;for((function(){var s=Xt;for(Xt=void 0;s!==void 0;){var i=s.S;if(i.v===s.v)for(var a=i.
t;a!==void 0;a=a.x)a.i===s.i&&(a.i=i.i);s=s.o}})();_t!==void 0;){var n=_t;for(_t=void 0,Yt++;n!==void 0;){var o=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&Vo(n))try{n.
c()}catch(s){t||(e=s,t=!0)}n=o}}if(Yt=0,xe--,t)throw e}}function Bn(e){if(xe>0)return e();In=++Us,xe++;try{return e()}finally{en()}}var vt,A=void 0;function He(e){
var t=A,n=vt;A=void 0,vt=void 0;try{return e()}finally{A=t,vt=n}}var _t=void 0,xe=0,Yt=0,Us=0,In=0,Xt=void 0,Zt=0;function Wo(e){if(A!==void 0){var t=e.n;if(t===
void 0||t.t!==A)return t={i:0,S:e,p:A.s,n:void 0,t:A,e:void 0,x:void 0,r:t},A.s!==void 0&&(A.s.n=t),A.s=t,e.n=t,32&A.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=A.s,t.n=void 0,A.s.n=t,A.s=t),t}}function F(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}F.prototype.brand=Bs;F.prototype.h=function(){return!0};F.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:He(function(){var o;(o=t.W)==null||o.call(t)}))};F.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
o=e.x;n!==void 0&&(n.x=o,e.e=void 0),o!==void 0&&(o.e=n,e.x=void 0),e===this.t&&(this.t=o,o===void 0&&He(function(){var s;(s=t.Z)==null||s.call(t)}))}};F.prototype.
subscribe=function(e){var t=this;return ke(function(){var n=t.value;He(function(){return e(n)})},{name:"sub"})};F.prototype.valueOf=function(){return this.value};
F.prototype.toString=function(){return this.value+""};F.prototype.toJSON=function(){return this.value};F.prototype.peek=function(){var e=this;return He(function(){
return e.value})};Object.defineProperty(F.prototype,"value",{get:function(){var e=Wo(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(Yt>100)throw new Error("Cycle detected");(function(n){xe!==0&&Yt===0&&n.l!==In&&(n.l=In,Xt={S:n,v:n.v,i:n.i,o:Xt})})(this),this.v=e,this.i++,Zt++,xe++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{en()}}}});function y(e,t){return new F(e,t)}function Vo(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function Go(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function Qo(e){
for(var t=e.s,n=void 0;t!==void 0;){var o=t.p;t.i===-1?(t.S.U(t),o!==void 0&&(o.n=t.n),t.n!==void 0&&(t.n.p=o)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=o}e.s=
n}function Ke(e,t){F.call(this,void 0,t),this.x=e,this.s=void 0,this.g=Zt-1,this.f=4}Ke.prototype=new F;Ke.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===Zt))return!0;if(this.g=Zt,this.f|=1,this.i>0&&!Vo(this))return this.f&=-2,!0;var e=A;try{Go(this),A=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return A=e,Qo(this),this.f&=-2,!0};Ke.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}F.prototype.S.call(this,e)};Ke.prototype.U=function(e){if(this.t!==void 0&&(F.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};Ke.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(Ke.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=Wo(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function _e(e,t){return new Ke(e,t)}function zo(e){var t=e.j;if(e.j=void 0,typeof t=="function"){xe++;var n=A;
A=void 0;try{t()}catch(o){throw e.f&=-2,e.f|=8,Un(e),o}finally{A=n,en()}}}function Un(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,zo(e)}function js(e){
if(A!==this)throw new Error("Out-of-order effect");Qo(this),A=e,this.f&=-2;try{8&this.f&&Un(this)}finally{en()}}function ot(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,vt&&vt.push(this)}ot.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};ot.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,zo(this),Go(this),xe++;var e=A;
return A=this,js.bind(this,e)};ot.prototype.N=function(){2&this.f||(this.f|=2,this.u=_t,_t=this)};ot.prototype.d=function(){this.f|=8,1&this.f||Un(this)};ot.prototype.
dispose=function(){this.d()};function ke(e,t){var n=new ot(e,t);try{n.c()}catch(s){throw n.d(),s}var o=n.d.bind(n);return o[Symbol.dispose]=o,o}var Jo,nn,tn,Fs=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var Yo=[];ke(function(){Jo=this.N})();function rt(e,t){E[e]=t.bind(null,E[e]||function(){})}function yt(e){if(tn){var t=tn;tn=void 0,t()}tn=e&&e.S()}function Xo(e){
var t=this,n=e.data,o=Ks(n);o.name="ReactiveDom",o.value=n;var s=Fe(function(){for(var l=t,u=t.__v;u=u.__;)if(u.__c){u.__c.__$f|=4;break}var f=_e(function(){var d=o.
value.value;return d===0?0:d===!0?"":d||""}),c=_e(function(){return!Array.isArray(f.value)&&!Rn(f.value)}),p=ke(function(){if(this.N=Zo,c.value){var d=f.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),m=t.__$u.d;return t.__$u.d=function(){p(),m.call(this)},[c,f]},[]),i=s[0],a=s[1];return i.value?a.
peek():a.value}Xo.displayName="ReactiveTextNode";Object.defineProperties(F.prototype,{constructor:{configurable:!0,value:To(k,null).constructor},type:{configurable:!0,
value:Xo},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});rt("__b",function(e,t){if(yt(),
nn=void 0,typeof t.type=="string"){var n,o=t.props;for(var s in o)if(s!=="children"){var i=o[s];i instanceof F&&(n||(t.__np=n={}),n[s]=i,o[s]=i.peek())}}e(t)});
rt("__r",function(e,t){if(e(t),t.type!==k){yt();var n,o=t.__c;o&&(o.__$f&=-2,(n=o.__$u)===void 0&&(o.__$u=n=(function(s,i){var a;return ke(function(){a=this},{name:i}),
a.c=s,a})((function(s){return function(){var i;Fs&&((i=this.y)==null||i.call(this)),s.__$f|=1,s.setState({})}})(o),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),nn=o,yt(n)}});rt("__e",function(e,t,n,o){yt(),nn=void 0,e(t,n,o)});rt("diffed",function(e,t){yt(),nn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var o=t.__np,s=t.props,i=n.U;if(i)for(var a in i){var l=i[a];l===void 0||o&&a in o||(l.d(),i[a]=void 0)}if(o){i||(i={},n.U=i);for(var u in o){var f=i[u],
c=o[u];f===void 0?(f=Hs(n,u,c,s),i[u]=f):f.o(c,s)}}}e(t)});function Hs(e,t,n,o){var s=t in e&&e.ownerSVGElement===void 0,i=y(n);return{o:function(a,l){i.value=a,
o=l},d:ke(function(){this.N=Zo;var a=i.value.value;o[t]!==a&&(o[t]=a,s?e[t]=a:a!=null&&(a!==!1||t[4]==="-")?e.setAttribute(t,a):e.removeAttribute(t))})}}rt("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var o=n.U;if(o){n.U=void 0;for(var s in o){var i=o[s];i&&i.d()}}}var a=t.__np;if(a){var l=t.props;
for(var u in a)l[u]=a[u]}t.__np=void 0}else{var f=t.__c;if(f){f.__$f|=8;var c=f.__$u;c&&(f.__$u=void 0,c.d())}}e(t)});rt("__h",function(e,t,n,o){o<3&&(t.__$f|=2),
e(t,n,o)});nt.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,o=n&&n.s!==void 0;for(var s in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var i=2&this.__$f;if(!(o||i||4&this.__$f)||1&this.__$f)return!0}else if(!(o||4&this.__$f)||3&this.__$f)return!0;for(var a in e)if(a!==
"__source"&&e[a]!==this.props[a])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function Ks(e,t){return Fe(function(){return y(e,t)},[])}var Ws=function(e){queueMicrotask(function(){queueMicrotask(e)})};function Vs(){Bn(function(){for(var e;e=Yo.shift();)Jo.call(e)})}function Zo(){Yo.push(this)===1&&(E.requestAnimationFrame||Ws)(Vs)}function er(e){let t=new Map;for(let n of e.split(`
`)){let o=n.lastIndexOf(" ");o>0&&!n.startsWith("#")&&t.set(n.slice(0,o),Number(n.slice(o+1)))}return t}function*on(e,t){for(let[n,o]of e)n===t?yield["",o]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),o])}var jn=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function tr(e,t,n,o,s){let i=[];for(let[
f,c]of on(n,`${o}_bucket`)){if(!f.includes(s))continue;let p=jn(f,"le"),m=c-(t.get(`${o}_bucket{${f}}`)??0);i.push([p==="+Inf"?1/0:Number(p),m])}i.sort((f,c)=>f[0]-
c[0]);let a=i.at(-1)?.[1]??0;if(a<=0)return NaN;let[l,u]=[0,0];for(let[f,c]of i){if(c>=a*e)return f===1/0?l:l+(f-l)*(a*e-u)/Math.max(1,c-u);[l,u]=[f,c]}return l}var Re=y(null),G=class extends Error{constructor(n,o){super(o);this.status=n}status},We=class extends Error{},Gs={401:"You may not do this.",404:"This node has \
no such function.",503:"The node has too much to do, or no leader."};function Fn(){let e=Re.value;if(!e)return{};let t=new TextEncoder().encode(`${e.name}:${e.password}`);
return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}async function W(e,t={}){let n;try{n=await fetch(e,{...t,headers:{"x-quorlite-console":"1",...Fn(),
...t.headers},credentials:Re.value?"omit":"same-origin",cache:"no-store"})}catch(s){throw t.signal?.aborted?s:new We("The node does not answer.")}if(n.ok)return n;
let o=(await n.text().catch(()=>"")).trim();throw new G(n.status,o||Gs[n.status]||`The node answered ${n.status}.`)}async function re(e,t){return(await W(e,t)).
json()}async function*nr(e){let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){let{value:o="",done:s}=await t.read(),i=(n+o).split(`
`);if(n=s?"":i.pop()??"",yield*i.filter(a=>a!==""),s)return}}function rn(e,t={}){let n=s=>`'${s.replaceAll("'","'\\''")}'`,o=["curl"];return t.method&&o.push("-\
X",t.method),t.type&&o.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&o.push("--data-binary",n(t.body)),[...o,n(new URL(e,location.href).href)].join("\
 ")}function Qs(e,t,n){let{execute_duration_buckets:o,follower_lag_entries:s,resident_memory_bytes:i,raft_is_leader:a,...l}=e,u=new Map(Object.entries(l).map(([c,p])=>[
`quorlite_${c}`,p]));u.set("at",n).set("process_resident_memory_bytes",i).set("quorlite_raft_is_leader",Number(a));for(let[c,p]of s)u.set(`quorlite_raft_followe\
r_lag_entries{follower="${c}"}`,p);let f=0;return o.forEach((c,p)=>{f+=c;let m=t[p];u.set(`quorlite_request_duration_seconds_bucket{operation="execute",le="${m===
void 0?"+Inf":m/1e6}"}`,f)}),u}async function or(){let{step_s:e,bounds_us:t,samples:n}=await re("/quorlite/history"),o=Date.now()/1e3;return n.map((s,i)=>Qs(s,t,
o-(n.length-1-i)*e))}var st=3,de=300,zs=5,rr=(e,t)=>[...on(e,t)].reduce((n,[,o])=>n+o,0);function Hn(e){let t=e.at(-1),n=e.at(-2),o=e.at(-1-zs)??e[0],s={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return s;let i=d=>d?.get("at")??0,[a,l]=n&&i(t)-i(n)<st/2?[n,e.at(-3)]:[t,n],u=d=>{let h=l?rr(a,d)-rr(l,d):
NaN;return h<0?NaN:h/(i(a)-i(l))},f=d=>o&&o!==t?tr(d,o,t,"quorlite_request_duration_seconds",'operation="execute"')*1e3:NaN,c=t.get("quorlite_raft_is_leader")===
1,p=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),m=[...on(t,"quorlite_raft_follower_lag_entries")];return{writes:u(
"quorlite_applied_entries_total"),reads:u("quorlite_reads_total"),p50:c?f(.5):NaN,p99:c?f(.99):NaN,lag:c?Object.fromEntries(m.map(([d,h])=>[jn(d,"follower"),h])):
{"":p},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.get("process_resident_mem\
ory_bytes")??NaN}}var Js=[["queue","to wait its turn"],["flush","to reach this disk"],["replicate","to reach a majority"],["apply","to run the SQL"],["reply","t\
o answer"]];function sr(e,t){let n="quorlite_write_stage_duration_seconds";return Js.flatMap(([o,s])=>{let i=`{stage="${o}"}`,a=f=>(t.get(`${n}_${f}${i}`)??0)-(e.
get(`${n}_${f}${i}`)??0),[l,u]=[a("sum"),a("count")];return u>0?[{name:s,ms:l/u*1e3}]:[]})}var M=y(null),U=y([]),Le=y(null),Wn=y(null),Ve=y([]),Ne=y({user:null,permissions:["all"]}),Me=y(!1),P=y(null),wt=new Map,Kn=new Map,C=_e(()=>M.value?.store.node_id??
""),X=_e(()=>U.value.find(e=>e.leader&&e.reachable)?.id??M.value?.store.leader?.node_id??""),fe=_e(()=>C.value!==""&&X.value===C.value),Ge=_e(()=>M.value!==null&&
X.value===""&&P.value===null),N=e=>Ne.value.permissions.some(t=>t==="all"||t===e),Ys=2e3,Xs=5e3,xt=_e(()=>Math.max(M.value?.store.raft?.commit_index??0,...U.value.
filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function kt(e){if(e.leader&&e.reachable)return 0;let t=Le.value?.get(`quorlite_raft_follower_lag_entries{f\
ollower="${e.id}"}`),n=e.applied_index&&xt.value-e.applied_index;return e.quarantine?n:t??n}function Zs(e){let t=Date.now();for(let n of e){let o=n.reachable?n.
quarantine?"quarantine":"":"lost";o?wt.get(n.id)?.what!==o&&wt.set(n.id,{what:o,since:t}):wt.delete(n.id)}U.value=e;for(let n of e){let o=kt(n),s=(Kn.get(n.id)??
[]).filter(({at:i})=>t-i<3e4);o!==void 0&&Kn.set(n.id,[...s,{at:t,behind:o}])}}function sn(e){let t=Kn.get(e)??[],[n,o]=[t[0],t.at(-1)];if(!n||!o||o.behind<=100||
o.at-n.at<4e3)return;let s=(n.behind-o.behind)*1e3/(o.at-n.at);return s>0?o.behind/s:void 0}async function lr(){let[e,t]=await Promise.all([re("/nodes?nonvoters\
&ver=2&timeout=2s").catch(n=>{if(n instanceof G&&n.status===503)return{nodes:[]};throw n}),re("/status")]);M.value=t,Zs(e.nodes)}var it=[],ei='quorlite_write_st\
age_duration_seconds_count{stage="apply"}',ti=60/st+1;async function ni(){let e=er(await(await W("/metrics")).text());e.set("at",Date.now()/1e3),Le.value=e,Ve.value=
[...Ve.value,ur(e)].slice(-de),Wn.value=it.find(t=>t.has(ei))??null}function ur(e){return it.push(e),it.length>ti&&it.shift(),Hn(it)}function oi(e){it.length=0;
let t=Array.from({length:Math.min(de,e)},()=>Hn([]));Ve.value=[...Ve.value,...t].slice(-de)}function ir(e,t,n=()=>{}){let o=0,s=Date.now(),i=async()=>{let u=Math.
round((Date.now()-s)/e)-1;u>0&&n(u),s=Date.now();try{await t(),P.value=null}catch(f){f instanceof We&&(P.value??=Date.now()),f instanceof G&&f.status===401&&(Me.
value=!0)}a()},a=()=>{clearTimeout(o),!(document.hidden||Me.value)&&(o=setTimeout(i,P.value?Math.min(e,Ys):e))},l=()=>{clearTimeout(o),!document.hidden&&!Me.value&&
i()};document.addEventListener("visibilitychange",l),Me.subscribe(()=>He(l))}var cr=()=>lr().catch(()=>{});async function ar(){Ne.value=await re("/quorlite/me").
catch(e=>(e instanceof G&&e.status===401&&(Re.value=null),Ne.value)),Me.value=!N("status")}async function dr(){await ar(),Me.value||(Ve.value=(await or().catch(
()=>[])).map(ur)),ir(Xs,lr),ir(st*1e3,ni,oi),Re.subscribe(e=>{e&&ar()})}var ri=new Intl.NumberFormat("en-US"),T=e=>ri.format(Math.round(e)),Q=(e,t,n=`${t}s`)=>`${T(e)} ${e===1?t:n}`;function an(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:Z(e)}function Z(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var fr=["B","kB","MB","GB","TB"];function St(e){let t=0;for(;e>=1e3&&t<fr.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${fr[t]}`}var $t=e=>String(e).padStart(2,"0");function Qe(e){let t=new Date(e),n=`${$t(t.getHours())}:${$t(t.getMinutes())}`,
o=`${t.getFullYear()}-${$t(t.getMonth()+1)}-${$t(t.getDate())}`;return t.toDateString()===new Date().toDateString()?n:`${o} ${n}`}var Et=e=>`${Qe(e)}:${$t(new Date(
e).getSeconds())}`;function Tt(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var si=5,Vn=1e3,pr=["None","One","Two","Three","Four"],ii=e=>e.voter||e.catching_up===!0;function at(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[
...e.matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,o,s])=>n+Number(o)*(t[s??""]??0),0)}function mr(e){return ai(e)??li(e)??ui(e)??ci(e)??di(e)??fi(e)??pi(
e)??mi(e)??hi(e)}function ai({offlineSince:e,here:t}){if(e===null)return;let n=`Since ${Qe(e)}; tried again every 2 s. What you see is from then.`;return{level:"\
broken",title:`${t||"The node"} does not answer this page.`,text:n,elsewhere:!0}}function li({isHidden:e}){return e?{level:"",title:"The cluster's state is not \
shown to you.",text:"That needs the permission status."}:void 0}function ui({status:e,leader:t,members:n}){if(!e)return{level:"",title:"Reading\u2026",text:""};
if(!e.store.open)return{level:"watch",title:"This node is starting.",text:"Its database is not open yet."};if(t)return;let o=n.filter(f=>f.voter),s=o.filter(f=>!f.
reachable),a=Math.floor(o.length/2)+1-(o.length-s.length),l="Reads of level none still work here.";if(a<=0)return{level:"broken",title:"No leader: nobody can wr\
ite.",text:`The nodes are electing one, which takes about a second. ${l}`};let u=`Start ${Tt(s.map(f=>f.id),"or")}; ${a===1?s.length===1?"then it goes on":"one \
is enough":`${a} are enough`}.`;return{level:"broken",title:"No leader: nobody can write.",text:`${s.length} of ${o.length} voters do not answer. ${u} ${l}`}}function ci({
members:e}){let t=e.filter(o=>!o.reachable);return t.length===0?void 0:{level:"watch",title:`${Tt(t.map(o=>o.id))} ${t.length===1?"does":"do"} not answer.`,text:t.
some(o=>o.voter)?`Writes go on. ${hr(e)}`:"Writes go on, and all voters are up."}}function hr(e){let t=e.filter(i=>i.voter),n=t.filter(i=>i.reachable).length,o=n-
Math.floor(t.length/2)-1,s=n===t.length;return o<=0?s?"If one of them fails, writes stop.":"If one more voter fails, they stop.":s?`${pr[o]??o} of them may fail\
 and writes go on.`:`${pr[o]??o} more may fail before they stop.`}function di({members:e,status:t,here:n}){let o=e.filter(l=>l.quarantine),s=o[0];if(!s)return;let i=e.
filter(l=>l.voter&&!l.quarantine&&l.reachable).map(l=>l.id),a=s.id===n&&t?.store.divergence?.quarantined?" Reads go to the leader.":"";return{level:"watch",title:`${Tt(
o.map(l=>l.id))} ${o.length===1?"is":"are"} in quarantine: ${o.length===1?"its":"their"} data was wrong.`,text:`${Tt(i)} ${i.length===1?"goes":"agree and go"} o\
n. ${s.id} gets their database by itself.${a}`}}function fi({status:e}){let t=e?.store.divergence;return t&&t.alarms>0&&t.last_alarm?{level:"watch",title:"Repli\
cas have differed.",text:`${t.last_alarm}. Compare them again to see whether they still do.`}:void 0}function pi({status:e}){let t=e?.store.raft,n=t?.applying_index?
at(t.applying_for):0;return!t||n<si?void 0:{level:"watch",title:`Entry ${T(t.applying_index)} has been running for ${Z(n)}.`,text:"All writes behind it wait. If\
 it does not end, skip it: then it has no effect on any node.",stuck:t.applying_index}}function mi({disk:e,here:t}){if(!e||e.free>=e.watermark*4)return;let n=e.
free<e.watermark,o=`${T(e.free/1e6)} MB are free. `;return n?{level:"broken",title:`${t}'s disk is nearly full: it takes no writes.`,text:`${o}Make room, and wr\
ites go on by themselves.`}:{level:"watch",title:`${t}'s disk is nearly full.`,text:`${o}Below ${T(e.watermark/1e6)} MB writes are refused.`}}function hi(e){let{
members:t,leader:n}=e,o=t.filter(ii),i=t.filter(l=>l.catching_up||(e.behind(l)??0)>Vn).map(l=>{let u=e.timeLeft(l.id);return`${l.id} is catching up${u?`, about ${Z(
u)} left`:""}.`});return o.length<=1?{level:"",title:`${n} is alone: if it fails, all stops.`,text:["Add two nodes, and one may fail.",...i].join(" ")}:{level:"",
title:`${n} leads, and ${o.length===2?"both":`all ${o.length}`} voters are up.`,text:[hr(t),...i].join(" ")}}var ln=class{constructor(t){this.take=t}take;#o=0;#i=!1;#a=!1;#e=!1;#r=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,o=0,s=i=>{let a=t.slice(n,i);this.#e?this.#n+=
a:this.#s+=a,n=i};for(let i=0;i<t.length;i++){let a=t.charCodeAt(i);if(this.#i){this.#a?this.#a=!1:a===92?this.#a=!0:a===34&&(this.#i=!1);continue}if(a===34)this.#i=
!0;else if(a===91||a===123)this.#o++,this.#o===3&&a===123&&this.#r++,this.#o===5&&!this.#e&&(s(i),this.#l());else if(a===93||a===125){if(this.#o--,!this.#e)continue;
if(this.#o===4)s(i+1),o=this.#n.length;else if(this.#o<4){if(!this.#u(o))return!1;this.#n="",o=0,this.#e=!1,n=i}}}return s(t.length),!this.#e||this.#u(o)}#l(){let t=JSON.
parse(`${this.#s}]}]}`).results,{columns:n=[],types:o=[]}=t[this.#r]??{};this.#t={columns:n,types:o},this.#e=!0,this.#n=""}#u(t){if(t===0||!this.#t)return!0;let n=this.#n.
slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.take(this.#r,this.#t,vi(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.parse(this.#s)}},
gi=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,bi=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function vi(e){let t=/\d{16}/.test(e)?e.replace(gi,o=>bi(o)?
`{"integer":"${o}"}`:o):e,n=JSON.parse(`[${t}]`);for(let o of n)for(let s=0;s<o.length;s++){let i=o[s];typeof i!="object"||i===null||(o[s]=Array.isArray(i)?Uint8Array.
from(i):BigInt(i.integer))}return n}var $e=class{constructor(t){this.text=t}text},br=["weak","linearizable","strong","none"];function gr(e){return e instanceof $e?e.text:typeof e=="bigint"?e.toString():
e instanceof Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function ze(e){return`[${e.map(({sql:n,values:o=[],named:s={}})=>{let i=Object.entries(s).map(([l,u])=>`${JSON.
stringify(l)}:${gr(u)}`),a=[...o.map(gr),...i.length?[`{${i.join()}}`]:[]];return a.length?`[${[JSON.stringify(n),...a].join()}]`:JSON.stringify(n)}).join()}]`}
var Oe=()=>crypto.getRandomValues(new Uint32Array(4)).join("-"),_i={"content-type":"application/json"};async function pe(e,t,n,o={}){let s=await W(e,{method:"PO\
ST",body:ze(t),...o,headers:{..._i,...o.headers}}),i=new ln(n),a=new TextDecoder,l=s.body?.getReader(),u={servedBy:s.headers.get("x-rqlite-served-by"),index:Number(
s.headers.get("x-quorlite-index")??0)};for(;l;){let{done:f,value:c}=await l.read();if(f)break;if(!i.push(a.decode(c,{stream:!0})))return await l.cancel(),{results:[],
...u,isCut:!0}}return{...i.finish(),...u,isCut:!1}}async function Je(e,t="",n){let o=e.map(()=>[]),s=await pe(`/db/query?blob_array&stored_dates${t}`,e,(a,l,u)=>!!o[a]?.
push(...u),n),i=s.error??s.results.find(a=>a.error)?.error;if(i)throw new Error(i);return s.results.map((a,l)=>({columns:a.columns??[],rows:o[l]??[]}))}var I=y(null),un=y(""),yi=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
ble', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`SELECT m.name, c.name, c.type, c\
."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c
   WHERE m.type IN ('table', 'view') ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to" FROM sqlite_schema m JOIN pragma_foreign_key_list\
(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index\
_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
z=e=>e==null?"":String(e);function wi([e,t,n,o,s]){let i=new Map;for(let[a,l,u,f]of e?.rows??[]){let c={name:z(a),type:z(l),withoutRowid:u===1,sql:z(f)};i.set(c.
name,{...c,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[a,l,u,f,c,p,m]of t?.rows??[]){if(m===1)continue;let d={name:z(l),type:z(u).toLowerCase(),notNull:f===
1,key:Number(p),generated:m!==0};i.get(z(a))?.columns.push({...d,default:c===null?null:z(c)})}for(let[a,l,u,f,c]of n?.rows??[]){let p=i.get(z(a))?.foreignKeys??
[],m=p.find(d=>d.id===l)??{id:Number(l),from:[],table:z(f),to:[]};p.includes(m)||p.push(m),m.from.push(z(u)),c!==null&&m.to.push(z(c))}for(let[a,l,u,f,c]of o?.rows??
[]){let p=i.get(z(a))?.indexes??[],m=p.find(d=>d.name===l)??{name:z(l),unique:u===1,isOwn:f==="c",columns:[]};p.includes(m)||p.push(m),m.columns.push(c===null?"\
(expression)":z(c))}for(let[a,l,u]of s?.rows??[])i.get(z(a))?.triggers.push({name:z(l),sql:z(u)});for(let a of i.values())for(let l of a.foreignKeys)l.to.length===
0&&(l.to=Gn(i.get(l.table)));return{tables:[...i.values()]}}var Gn=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(t=>t.name);async function se(e="\
weak"){try{I.value=wi(await Je(yi,`&level=${e}`)),un.value=""}catch(t){if(e!=="none")return se("none");un.value=t.message}}var vr=e=>["CREATE","DROP","ALTER"].includes(
e);var Ct=y(""),_r=0;function J(e){Ct.value=e,clearTimeout(_r),_r=setTimeout(()=>Ct.value="",4e3)}async function Y(e,t="Copied."){if(navigator.clipboard)await navigator.
clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).append(n),n.select(),document.
execCommand("copy"),n.remove()}J(t)}function yr(e,t,n){let o=document.createElement("a");o.href=URL.createObjectURL(new Blob(e,{type:n})),o.download=t,o.click(),
setTimeout(()=>URL.revokeObjectURL(o.href),6e4)}var xi=Symbol.for("pv"),ki=0;function r(e,t,n,o,s,i){t||(t={});var a,l,u=t;if("ref"in u&&typeof e!="function")for(l in u={},t)l=="ref"?a=t[l]:u[l]=t[l];var f={type:e,props:u,key:n,ref:a,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:xi,__v:--ki,__i:-1,__u:0};return(s||i)&&(f.__source=s,f.__self=i),E.vnode&&E.vnode(f),f}var me=y(null);function Ae(e){let t=B(null);return ve(()=>{let n=t.current,o=document.activeElement;return n?.showModal(),()=>{n?.close(),o instanceof HTMLElement&&
o.focus()}},[]),r("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:r(
"div",{children:e.children})})}function wr(){let e=me.value;return e&&r($i,{asked:e},e.title)}function $i({asked:e}){let[t,n]=v({busy:!1,error:"",denied:!1,typed:""}),
o=()=>me.value=null,s=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),me.value===e&&o()}catch(l){let u=l instanceof G&&l.status===401;n(f=>({...f,busy:!1,
denied:u,error:l.message}))}},{request:i,typed:a}=e;return r(Ae,{label:e.title,onClose:o,children:[r("h2",{children:e.title}),r("ul",{children:e.lines.map(l=>r(
"li",{children:l}))}),i&&r("p",{class:"request",children:[r("code",{children:`${i.method} ${i.path} ${i.body??""}`}),r("button",{type:"button",onClick:()=>Y(rn(
i.path,i)),children:"Copy as curl"})]}),t.denied?r(Si,{permission:e.permission}):t.error&&r("p",{class:"error",role:"alert",children:t.error}),r("form",{onSubmit:l=>{
l.preventDefault(),s()},children:[a&&r("label",{class:"typed",children:["Type ",r("code",{children:a}),r("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),r("button",{type:"button",class:"plain",onClick:o,autofocus:!0,children:"Cancel"}),r("button",{class:e.kind,disabled:t.
busy||a!==void 0&&t.typed!==a,children:t.busy?"Wait\u2026":e.word})]})]})}function Si({permission:e}){let[t,n]=v(Re.peek()??{name:"",password:""}),o=s=>{let i={
...t,...s};n(i),i.name&&i.password&&(Re.value=i)};return r("fieldset",{class:"other-name",children:[r("legend",{children:["This needs the permission ",r("code",
{children:e}),"."]}),r("label",{children:["Name",r("input",{value:t.name,autocomplete:"off",onChange:s=>o({name:s.currentTarget.value})})]}),r("label",{children:[
"Password",r("input",{type:"password",value:t.password,autocomplete:"off",onChange:s=>o({password:s.currentTarget.value})})]}),r("p",{class:"soft",children:"Kep\
t in this tab only, until it is closed."})]})}var xr=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),ee=e=>e===null?"":e instanceof Uint8Array?`x'${xr(e)}'`:String(e);function Se(e){return e===null?
"NULL":e instanceof Uint8Array?`x'${xr(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,300).replace(/[\r\n]+/g," \
\u21B5 "):String(e)}function Ye(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:ee(e)}var kr=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
Xe=e=>typeof e=="number"||typeof e=="bigint",V=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!Ei.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,Ei=new Set(`add all al\
ter analyze and as asc attach autoincrement before begin between by cascade case check collate column commit constraint create cross current
  database default deferrable deferred delete desc detach distinct do drop each else end escape except exclusive exists explain fail filter following for
  foreign from full glob group groups having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left
  like limit match materialized natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary
  query raise range recursive references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp
  temporary then ties to transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));async function $r(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");if(t[0]===31&&t[1]===139)throw new Error(
"This file is packed with gzip. Unpack it first.");if(new TextDecoder().decode(t)==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error("Th\
is is neither a SQLite file nor SQL text.");return"SQL text"}var Qn=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function Sr(e,t,n,o,s){return new Promise(
(i,a)=>{let l=new XMLHttpRequest;l.open("POST",n),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader(
"x-quorlite-console","1");for(let[u,f]of Object.entries(Fn()))l.setRequestHeader(u,f);l.upload.onprogress=({loaded:u,total:f})=>o({sent:u,total:f,isSent:!1}),l.
upload.onload=()=>o({sent:e.size,total:e.size,isSent:!0}),l.onerror=()=>a(new Error("The node does not answer any more. Look at the data before you try again.")),
l.onabort=()=>a(new Error("Cancelled. Nothing was replaced.")),l.onload=()=>{let u=l.responseText.trim();if(l.status<200||l.status>299)return a(new Error(u||`Th\
e node answered ${l.status}.`));let f=zn(u);return f?a(new Error(f)):i()},s.addEventListener("abort",()=>l.abort()),l.send(e)})}function zn(e){if(!e)return;let{
error:t,results:n=[]}=JSON.parse(e);return t??n.find(o=>o.error)?.error}var Jn=2e4,Er=({index:e,time:t})=>({at:String(e-1),words:`before entry ${T(e)}`,time:Date.parse(t)}),Tr=e=>({at:new Date(e).toISOString(),words:`at ${Et(e)}`,time:e}),
Yn=({at:e},t)=>`/db/backup?at=${encodeURIComponent(e)}${t?`&fmt=sql&tables=${encodeURIComponent(t)}`:""}`,Ti=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).
toISOString().slice(0,19);function Ci({entries:e,chosen:t,choose:n}){let o=e.map(f=>Date.parse(f.time)),[s,i]=[o[0]??0,o.at(-1)??0],a=Math.max(1e3,i-s),l=f=>`${(Math.
min(1,Math.max(0,(f-s)/a))*100).toFixed(2)}%`;return r("div",{"aria-hidden":"true",children:[r("div",{class:"day",onClick:f=>{let c=f.currentTarget.getBoundingClientRect();
n(Tr(Math.round(s+(f.clientX-c.left)/c.width*a)))},children:[o.map(f=>r("i",{style:{left:l(f)}})),t&&r("b",{style:{left:l(t.time)}})]}),r("p",{class:"ends soft",
children:[r("span",{children:Et(s)}),r("span",{children:Et(i)})]})]})}async function Ri(e,t){let n=await(await W(Yn(t,e))).blob(),o=`PRAGMA foreign_keys=OFF;
DROP TABLE IF EXISTS ${V(e)};
`,s=await W("/db/load",{method:"POST",headers:{"content-type":"text/plain"},body:new Blob([o,n])}),i=zn((await s.text()).trim());if(i)throw new Error(`${i}
Nothing has changed.`);J(`${e} is as it was ${t.words}.`),await se()}function Mi(e,t){me.value={title:`Bring ${e} back?`,lines:[`It becomes what it was ${t.words}\
. What was written to it since is gone.`,"Other tables stay as they are. The node builds the old state first, which may take a while.",r(k,{children:[r("a",{href:`\
/db/backup?fmt=sql&tables=${encodeURIComponent(e)}`,download:`${e}-now.sql`,children:"Download the table as it is now"})," ","first."]})],request:{method:"POST",
path:"/db/load",type:"text/plain",body:`@${e}.sql`},word:"Bring it back",kind:"danger",permission:"load",run:()=>Ri(e,t)}}function Ni({chosen:e}){let[t,n]=v(""),
[o,s]=v({text:"",error:"",busy:!1});O(()=>s({text:"",error:"",busy:!1}),[e.at,t]);let i=async()=>{s({text:"",error:"",busy:!0});try{let a=await(await W(Yn(e,t))).
text(),l=a.length>Jn?`
\u2026 and ${T(a.length-Jn)} more characters: download them.`:"";s({text:a.slice(0,Jn)+l,error:"",busy:!1})}catch(a){s({text:"",error:a.message,busy:!1})}};return r(
"section",{class:"moment","aria-label":"A past state",children:[r("h3",{children:["The database ",e.words]}),r("p",{children:[r("a",{class:"button",href:Yn(e),download:"\
before.sqlite3",children:"Download all of it"}),r("span",{class:"soft",children:"or one table:"}),r("input",{"aria-label":"Table",list:"past-tables",placeholder:"\
name",value:t,onInput:a=>n(a.currentTarget.value.trim())}),r("datalist",{id:"past-tables",children:(I.value?.tables??[]).filter(a=>a.type==="table").map(a=>r("o\
ption",{value:a.name}))}),r("button",{class:"plain",disabled:!t||o.busy,onClick:i,children:"Show it"}),N("load")&&r("button",{class:"plain",disabled:!t,onClick:()=>Mi(
t,e),children:"Bring it back\u2026"})]}),o.busy&&r("p",{class:"soft late",children:"The node builds that state\u2026"}),o.error&&r("p",{class:"error",role:"aler\
t",children:o.error}),o.text&&r("pre",{tabIndex:0,children:o.text})]})}function Cr(){let[e,t]=v(null),[n,o]=v(""),[s,i]=v(""),[a,l]=v(""),[u,f]=v(null),c=async()=>{
let d=new URLSearchParams({contains:s});a&&d.set("at",new Date(a).toISOString());try{t(await re(`/quorlite/archive?${d}`)),o("")}catch(h){t(null),o(h.message)}};
O(()=>{c()},[]);let p=d=>{f(d),l(Ti(d.time))},m=e?.entries??[];return r("section",{class:"archive",children:[r("h2",{children:"What was written when"}),r("form",
{onSubmit:d=>{d.preventDefault(),c()},children:[r("label",{children:["Statements with ",r("input",{placeholder:"DELETE FROM customers",value:s,onInput:d=>i(d.currentTarget.
value)})]}),r("label",{children:["in the hour before ",r("input",{type:"datetime-local",step:"1",value:a,onInput:d=>l(d.currentTarget.value)})]}),r("button",{class:"\
plain",children:"Find"}),r("button",{type:"button",class:"plain",disabled:!a,onClick:()=>f(Tr(Date.parse(a))),children:"The database at that time"})]}),n&&r("p",
{class:"error",role:"alert",children:n}),!e&&!n&&r("p",{class:"soft late",children:"Reading\u2026"}),e&&m.length===0&&r("p",{class:"soft",children:"Nothing of t\
hat kind was written in that hour."}),m.length>1&&r(Ci,{entries:m,chosen:u,choose:p}),m.length>0&&r("ol",{class:"entries",tabIndex:0,"aria-label":"Entries, the \
latest first",children:[m.toReversed().map(d=>r("li",{children:[r("span",{class:"num",children:Et(Date.parse(d.time))}),r("code",{children:d.text}),r("button",{
"aria-pressed":u?.at===Er(d).at,onClick:()=>f(Er(d)),children:"Before this\u2026"})]})),e?.has_more&&r("li",{class:"soft",children:"There are older ones: search\
, or choose an earlier time."})]}),u&&r(Ni,{chosen:u})]})}var Li=3;function Oi(e){let t=M.value?.last_backup_time;if(!e)return{level:"",title:"No automatic backups.",text:`Start each node with -auto-backup FILE, and th\
e leader uploads the database by itself; with "continuous": true in that file, any moment can be restored. Or have cron run the command below.${t?` The last cop\
y left this node at ${Qe(Date.parse(t))}.`:""}`};let n=e.upload_interval??"",o=`Every ${Z(at(n))} to ${e.upload_destination}, by the leader.`,{archive:s}=e;if(s?.
last_error)return{level:"watch",title:`The archive is behind${s.whole_until?`: it ends at ${Qe(Date.parse(s.whole_until))}`:""}.`,text:`${s.last_error}. ${o}`};
if(s?.whole_until){let c=(Date.now()-Date.parse(s.whole_until))/1e3;return{level:"",title:"Any moment can be restored.",text:`Up to ${Z(c)} ago: the leader send\
s each write to ${e.upload_destination}.`}}let i=Date.parse(e.last_upload_time??"");if(e.last_error)return{level:"watch",title:`The last backup failed${i>0?`; t\
here is one from ${Qe(i)}`:""}.`,text:`${e.last_error}. ${o}`};if(!(i>0))return{level:fe.value?"watch":"",title:fe.value?"Not backed up yet.":"The leader makes \
the backups.",text:o};let a=(Date.now()-i)/1e3,l=(M.value?.store.raft?.applied_index??0)-Number(e.last_index??0),u=l>0&&a>at(n)*Li,f=l>0?`${Q(l,"entry","entries")}\
 have been written since.`:"Nothing has been written since.";return{level:u?"watch":"",title:`Backed up ${Z(a)} ago.`,text:`${o} ${f}`}}var Rr=[{form:"file",name:"\
SQLite file",query:""},{form:"vacuum",name:"SQLite file without free pages",query:"vacuum"},{form:"delete",name:"SQLite file in journal mode DELETE",query:"fmt=\
delete"},{form:"sql",name:"SQL text",query:"fmt=sql"}];function Ai(){let[e,t]=v("file"),[n,o]=v({gzip:!1,here:!1}),[s,i]=v([]),a=(Le.value?.get("quorlite_databa\
se_bytes")??0)+(Le.value?.get("quorlite_wal_bytes")??0),l={file:a?`${St(a)}, as it is on disk`:"as it is on disk",vacuum:"smaller; needs room for a second copy \
on the node",delete:"opens from a read-only folder too",sql:"all tables, or those that you choose"},u=[Rr.find(p=>p.form===e)?.query,n.gzip&&"compress",n.here&&
"noleader",e==="sql"&&s.length>0&&`tables=${s.map(encodeURIComponent).join()}`].filter(Boolean),f=`backup.${e==="sql"?"sql":"sqlite3"}${n.gzip?".gz":""}`,c=`/db\
/backup${u.length?`?${u.join("&")}`:""}`;return r("section",{children:[r("h2",{children:"Download"}),Rr.map(({form:p,name:m})=>r("label",{class:"choice",children:[
r("input",{type:"radio",name:"form",checked:p===e,onChange:()=>t(p)}),r("b",{children:m}),r("span",{children:l[p]})]})),e==="sql"&&r("fieldset",{class:"tables",
children:[r("legend",{children:"Only these tables"}),(I.value?.tables??[]).filter(p=>p.type==="table").map(({name:p})=>r("label",{children:[r("input",{type:"che\
ckbox",checked:s.includes(p),onChange:m=>i(m.currentTarget.checked?[...s,p]:s.filter(d=>d!==p))})," ",p]}))]}),r("label",{class:"choice",children:[r("input",{type:"\
checkbox",checked:n.gzip,onChange:p=>o({...n,gzip:p.currentTarget.checked})}),r("b",{children:"gzip"}),r("span",{children:"unpack it before you load it again"})]}),
r("label",{class:"choice",children:[r("input",{type:"checkbox",checked:n.here,onChange:p=>o({...n,here:p.currentTarget.checked})}),r("b",{children:"What this no\
de has"}),r("span",{children:"without asking the leader; may lack the latest writes"})]}),r("p",{children:r("a",{class:"button",href:c,download:f,children:"Down\
load"})})]})}function Pi({upload:e,cancel:t}){let{file:n,kind:o,began:s,progress:i}=e,a=(Date.now()-s)/1e3,l=i.sent>0?a*(i.total-i.sent)/i.sent:0;return r("div",
{class:"upload",role:"status",children:[r("p",{children:[r("b",{children:n.name})," ",r("span",{class:"soft",children:o})]}),r("progress",{max:i.total||1,value:i.
sent,"aria-label":"Sent"}),r("p",{class:"num soft",children:[i.isSent?`All ${St(i.total)} are there. The cluster checks them.`:`${St(i.sent)} of ${St(i.total)},\
 about ${Z(l)} left`,!i.isSent&&r("button",{onClick:t,children:"Cancel"})]})]})}function qi(){let[e,t]=v(null),[n,o]=v(""),[s,i]=v(!1),a=B(null),l=B(null),u=U.value.
length,f=async(m,d)=>{let h=Date.now();l.current=new AbortController;let g=b=>t({file:m,kind:d,began:h,progress:b});g({sent:0,total:m.size,isSent:!1});try{await Sr(
m,d,Qn(d,u),g,l.current.signal),J(d==="SQL text"?`${m.name} has been run.`:`${m.name} is the database now.`),location.hash="data"}catch(b){o(b.message)}t(null)},
c=async m=>{if(o(""),!!m)try{let d=await $r(m),h=u===1?"this node":u?`all ${u} nodes`:"all nodes";me.value={title:d==="SQL text"?`Run ${m.name}?`:`Replace the d\
atabase by ${m.name}?`,lines:[d==="SQL text"?`It runs as one unit on ${h}. Tables of the same name must not be there.`:`What is in the database now is gone, on ${h}\
.`,r(k,{children:[r("a",{href:"/db/backup",download:"before.sqlite3",children:"Download what is there now"})," ","first."]})],request:{method:"POST",path:Qn(d,u),
body:`@${m.name}`},word:d==="SQL text"?"Run it":"Replace",kind:"danger",permission:"load",run:async()=>{f(m,d)}}}catch(d){o(d.message)}};return r("section",{children:[
r("h2",{children:"Replace the database"}),e?r(Pi,{upload:e,cancel:()=>l.current?.abort()}):r("div",{class:`upload drop ${s?"over":""}`,onDragOver:m=>(m.preventDefault(),
i(!0)),onDragLeave:()=>i(!1),onDrop:m=>{m.preventDefault(),i(!1),c(m.dataTransfer?.files[0])},children:[r("p",{children:[r("span",{class:"soft",children:"Drop a\
 SQLite file or SQL text here."}),r("button",{class:"plain",onClick:()=>a.current?.click(),children:"Choose a file\u2026"})]}),r("input",{ref:a,type:"file",hidden:!0,
"aria-label":"File to load",onChange:m=>{c(m.currentTarget.files?.[0]),m.currentTarget.value=""}})]}),n&&r("p",{class:"error",role:"alert",children:n}),r("p",{class:"\
soft",children:["Until all of it is there and checked, nothing changes. Then it replaces the database on ",u===1?"this node":u?`all ${T(u)} nodes at once`:"all \
nodes at once","."]})]})}function Mr(){O(()=>{se()},[]);let e=Oi(M.value?.auto_backups),t=`curl --fail -o backup.sqlite3 ${location.origin}/db/backup`;return r(
"section",{class:"page backup",children:[r("div",{class:`say ${e.level}`,children:r("div",{role:"status",children:[r("h1",{children:M.value?e.title:"Backup"}),r(
"p",{children:M.value&&e.text}),M.value&&!M.value.auto_backups&&r("p",{class:"command",children:[r("code",{children:t}),r("button",{onClick:()=>Y(t),children:"C\
opy"})]})]})}),!P.value&&M.value?.auto_backups&&N("backup")&&r(Cr,{}),!P.value&&r("div",{class:"pair",children:[N("backup")?r(Ai,{}):r("p",{class:"soft",children:"\
You may not download backups: that needs the permission backup."}),N("load")?r(qi,{}):r("p",{class:"soft",children:"You may not replace the database: that needs\
 the permission load."})]})]})}var Xn=y(null),Di=40,Nr=6;function Ii(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function Bi(e,t,n){
let o=de-e.length;return e.map((s,i)=>{if(Number.isNaN(s))return"";let a=i>0&&!Number.isNaN(e[i-1]);return`${a?"L":"M"}${t(o+i).toFixed(1)} ${n(s).toFixed(1)}${a?
"":"h.1"}`}).join("")}function Ze({title:e,unit:t,lines:n,format:o=T,least:s=1,instead:i}){let a=B(null),[l,u]=v({width:400,height:116});ve(()=>{let S=()=>{let te=a.
current?.querySelector("svg")?.getBoundingClientRect();te?.width&&u({width:te.width,height:te.height})},j=new ResizeObserver(S);return a.current&&j.observe(a.current),
S(),()=>j.disconnect()},[]);let{width:f,height:c}=l,[p,m]=[f-Di,c-20],d=Ii(Math.max(s*.98,...n.flatMap(S=>S.points.filter(j=>!Number.isNaN(j))))),h=S=>S/(de-1)*
p,g=S=>m-S/d*(m-Nr),b=Xn.value,_=S=>S.points[b===null?S.points.length-1:b-(de-S.points.length)]??NaN,$=S=>!Number.isNaN(_(S))||n.every(j=>Number.isNaN(_(j))),L=S=>S===
n.length-1?"c1":"c2",R=S=>{let j=a.current?.getBoundingClientRect();j&&(Xn.value=Math.min(de-1,Math.max(0,Math.round((S.clientX-j.left)/p*(de-1)))))},D=b===null?
"now":`${Math.round((de-1-b)*st/60)} min ago`;return r("figure",{class:"chart",ref:a,onPointerMove:R,onPointerLeave:()=>Xn.value=null,children:[r("figcaption",{
children:[r("b",{children:e}),!i&&n.map((S,j)=>$(S)&&r("span",{class:`key ${L(j)} ${n.length===1?"only":""}`,children:[S.name," ",r("em",{children:Number.isNaN(
_(S))?"\u2013":o(_(S))})," ",t]}))]}),i?r("p",{class:"instead soft",children:i}):null,r("svg",{role:"img","aria-label":`${e}, last 15 minutes`,children:[[0,.5,1].
map(S=>r("line",{x1:"0",x2:p,y1:Math.round(g(d*S)),y2:Math.round(g(d*S))})),!i&&[.5,1].map(S=>r("text",{x:f,y:Math.round(g(d*S))+4,"text-anchor":"end",children:o(
d*S)})),!i&&n.map((S,j)=>r("path",{class:L(j),d:Bi(S.points,h,g)})),b!==null&&!i&&r("line",{class:"cursor",x1:h(b),x2:h(b),y1:Nr,y2:m}),r("text",{class:"time",x:"\
0",y:c-4,children:"15 min ago"}),r("text",{class:"time",x:p,y:c-4,"text-anchor":"end",children:D})]})]})}var Lr="application/json";function lt(e,t){let{method:n,path:o,type:s,body:i}=e.request,a=async()=>{await W(o,{method:n,headers:s?{"content-type":s}:{},body:i}),
J(t),await cr()};me.value={...e,run:a}}function Or({id:e}){lt({title:`Make ${e} the leader?`,lines:[`Writes wait until ${e} leads, about a second. None is lost.`,
"Reads of level none are not touched."],request:{method:"POST",path:"/leader?wait",type:Lr,body:JSON.stringify({id:e})},word:"Hand over",kind:"main",permission:"\
leader-ops"},`${e} leads.`)}function Ui(e){if(!e.voter)return"It is a read replica: no vote is lost.";let t=U.value.filter(a=>a.voter&&a.id!==e.id),n=t.filter(a=>a.
reachable).length,o=Math.floor(t.length/2)+1;if(t.length===0)return"It is the only voter: nobody could write any more.";if(n<o)return`${n} of the ${t.length} vo\
ters that remain are up: nobody could write any more.`;if(t.length===1)return"1 voter remains: if it fails, all stops.";let s=n-o,i=`${t.length} voters remain`;
return s===0?`${i}, and ${t.length===2?"both":"all that are up"} must be up for writes to go on.`:`${i}, and ${s} of them may fail.`}function Ar(e){let{id:t}=e;
lt({title:`Remove ${t} from the cluster?`,lines:[Ui(e),`${t} can come back only by joining again.`],request:{method:"DELETE",path:"/remove",type:Lr,body:JSON.stringify(
{id:t})},word:`Remove ${t}`,kind:"danger",permission:"remove"},`${t} is removed.`)}function cn(){lt({title:"Compare all replicas?",lines:["Each node reads its w\
hole database, at low priority. Writes go on.","A node that differs from the majority goes into quarantine and gets a new copy by itself."],request:{method:"POS\
T",path:"/quorlite/verify"},word:"Compare",kind:"main",permission:"snapshot"},"The replicas are being compared.")}function dn(){lt({title:`Snapshot ${C.value}?`,
lines:[`${C.value} drops the log before index ${T(xt.value)}, less a tail for slow nodes.`,"A node that is further behind than that needs a full copy."],request:{
method:"POST",path:"/snapshot"},word:"Snapshot",kind:"main",permission:"snapshot"},`${C.value} has made a snapshot.`)}function Pr(e){lt({title:`Skip entry ${T(e)}\
?`,lines:["It is stopped and undone on every node, and has no effect. Whoever waits for it is told so.","A node that has finished it already goes into quarantin\
e and gets a new copy by itself."],request:{method:"POST",path:`/quorlite/skip?index=${e}`},word:"Skip it",kind:"danger",permission:"load"},`Entry ${T(e)} is sk\
ipped.`)}function qr(){lt({title:`Give ${C.value} a new copy of the database?`,lines:[`${C.value} serves nothing until it has ${X.value}'s database.`,"Use it wh\
en this node's data is known to be wrong."],request:{method:"POST",path:"/quorlite/reseed"},word:"Get a new copy",kind:"danger",permission:"load"},`${C.value} g\
ets a new copy.`)}var Rt=y(null);function Ee(e){let t=n=>{let o=n.currentTarget;n.stopPropagation(),Rt.value=Rt.value?.from===o?null:{actions:e.actions(),at:o.getBoundingClientRect(),
from:o}};return r("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var fn=()=>r("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>r("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function Dr(){let e=B(null),t=Rt.value;if(O(()=>{let i=()=>Rt.
value=null;return addEventListener("click",i),addEventListener("resize",i),()=>{removeEventListener("click",i),removeEventListener("resize",i)}},[]),O(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=i=>{let a=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[i.
key];(i.key==="Escape"||i.key==="Tab")&&(Rt.value=null,t.from.focus()),l&&(i.preventDefault(),a.at((a.indexOf(document.activeElement)+l)%a.length)?.focus())},o=t.
at.bottom+t.actions.length*28+16<innerHeight,s={right:`${Math.max(8,innerWidth-t.at.right)}px`,...o?{top:`${t.at.bottom+4}px`}:{bottom:`${innerHeight-t.at.top+4}\
px`}};return r("div",{class:"menu",role:"menu",ref:e,style:s,onKeyDown:n,children:t.actions.map(({name:i,red:a,href:l,run:u})=>l?r("a",{role:"menuitem",tabIndex:-1,
href:l,children:i}):r("button",{type:"button",role:"menuitem",tabIndex:-1,class:a?"red":"",onClick:u,children:i}))})}var ji=5.2,Zn=10,Mt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/Zn))/ji).toFixed(4)})`,Te=(e,t="")=>`${e.api_addr??""}/console/${t}`,Fi=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function Hi(e){return e.reachable?e.quarantine?"held":e.leader?"leader":e.voter||e.catching_up?"":"replica":"lost"}function Ki({
member:e,lag:t}){let n=Hi(e);return r("div",{class:"track",role:"cell",children:[(t??0)>Zn&&r("i",{class:`gap ${n==="lost"?"lost":""}`,style:{left:Mt(t??0)}}),r(
"i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Mt(t??0)}})]})}function Wi({member:e}){return e.reachable?e.quarantine?r("span",{class:"state",children:"\
in quarantine"}):e.leader?r(k,{children:"leader"}):e.id===C.value&&M.value?.store.raft?.state==="Candidate"?r(k,{children:"asks for votes"}):r(k,{children:e.catching_up?
"joins as a voter":e.voter?"voter":"read replica"}):r("span",{class:"state",children:"does not answer"})}function Vi(e){let t=wt.get(e.id);if(!t)return"";let n=`\
since ${new Date(t.since).toLocaleTimeString([],{hour:"2-digit",minute:"2-digit",hour12:!1})}`;return e.quarantine?`${e.quarantine.replace(/\.$/,"")}, ${n}. It ${e.
voter?"votes, but":""} serves no reads until it has a new copy. If this happens again, check its disk and memory.`:`${/refused/i.test(e.error??"")?"Connection r\
efused":"No answer"} ${n}. Start it again and it catches up by itself.${X.value?" Remove it only if its machine is gone.":""}`}function Gi(e){let t=e.reachable&&
e.id!==C.value?[{name:"Open its console",href:Te(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&X.value&&N("leader-ops");return[...t,...n?[{name:"Mak\
e it the leader\u2026",run:()=>Or(e)}]:[],...e.id===C.value&&!e.leader&&N("load")?[{name:"Get a new copy\u2026",red:!0,run:qr}]:[],...N("remove")&&X.value?[{name:"\
Remove it\u2026",red:!0,run:()=>Ar(e)}]:[]]}function Qi({member:e,line:t}){let n=kt(e),s=(n??0)>Vn?sn(e.id):void 0,i=e.reachable?e.quarantine?"watch":"":"broken",
a=Vi(e),l=P.value?[]:Gi(e);return r("div",{class:`node ${i} ${(n??0)>Zn?"":"even"}`,role:"row",style:{gridRow:t},children:[r("b",{class:"name",role:"cell",children:[
e.id,e.id===C.value&&r("span",{class:"faint",children:" this node"})]}),r("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:r(Wi,{member:e})}),r(
"span",{class:"address",role:"cell",children:e.api_addr?r("a",{href:Te(e),children:Fi(e)}):r("span",{class:"faint",children:"\u2013"})}),r(Ki,{member:e,lag:n}),
r("span",{role:"cell",class:"behind num",children:[s!==void 0&&r("span",{class:"soft",children:[Z(s)," left"]}),(n??0)>=100?T(n??0):r("span",{class:"faint",children:n===
void 0?"not known":"up to date"})]}),r("span",{role:"cell",class:"time num",children:e.id!==C.value&&e.time!==void 0?an(e.time):"\u2013"}),r("span",{role:"cell",
class:"version num",children:e.version.replace(/^v/,"")||"\u2013"}),r("span",{role:"cell",class:"more-cell",children:l.length>0&&r(Ee,{label:`What to do with ${e.
id}`,class:"icon",actions:()=>l,children:r(fn,{})})}),a&&r("p",{class:"why",role:"cell",children:a})]})}var zi=[[1e4,"10,000"],[1e3,"1,000"],[100,"100"]];function Ir(){
let e=M.value?.store.raft?.purged_index??0,t=xt.value-e,n=e>0&&t>2e4;return r("div",{class:"nodes",role:"table","aria-label":"Nodes",children:[r("div",{class:"h\
ead",role:"row",style:{gridRow:1},children:[r("span",{role:"columnheader",children:"Node"}),r("span",{role:"columnheader",children:"Role"}),r("span",{role:"colu\
mnheader",children:"Console"}),r("div",{class:"track scale",role:"columnheader",children:[n&&r("span",{class:"old",style:{right:`calc(100% - ${Mt(t)} + 8px)`},children:"\
needs a full copy"}),zi.map(([o,s])=>r("span",{style:{left:Mt(o)},children:s})),r("span",{class:"last",children:"entries behind"})]}),r("span",{role:"columnhead\
er",class:"num",children:"Behind"}),r("span",{role:"columnheader",class:"num",children:"Answers in"}),r("span",{role:"columnheader",class:"num",children:"Versio\
n"}),r("span",{role:"columnheader",children:r("span",{class:"unseen",children:"Actions"})})]}),r("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${U.value.
length+2}`},children:e>0&&r("i",{style:{width:Mt(t)}})}),U.value.map((o,s)=>r(Qi,{member:o,line:s+2},o.id))]})}function pn(){let e=Le.value,t=e?.get("quorlite_disk_free_bytes");return mr({here:C.value,leader:X.value,members:U.value,status:M.value,offlineSince:P.value,isHidden:Me.
value,disk:t===void 0?null:{free:t,watermark:e?.get("quorlite_disk_watermark_bytes")??0},behind:kt,timeLeft:sn})}function eo(){let e=U.value.filter(t=>t.id!==C.
value&&t.reachable&&t.api_addr);return e.length===0?null:r(k,{children:[" ","Try the console of another node:"," ",e.map((t,n)=>r(k,{children:[n>0&&", ",r("a",{
href:Te(t,location.hash),children:t.id})]})),"."]})}function Ji(){let e=pn(),t=M.value?.store.open&&!P.value,n=`quorlited -node-id n2 -join ${M.value?.store.addr}\
 data2`,o=U.value.length===1&&!e.level;return r("div",{class:`say ${e.level} ${M.value?"":"late"}`,children:[r("div",{role:"status",children:[r("h1",{children:e.
title}),r("p",{children:[e.text,e.elsewhere&&r(eo,{})]}),o&&r("p",{class:"command",children:[r("code",{children:n}),r("button",{onClick:()=>Y(n),children:"Copy"})]})]}),
t&&r("div",{class:"do",children:[e.stuck!==void 0&&N("load")&&r("button",{class:"plain red",onClick:()=>Pr(e.stuck??0),children:"Skip it\u2026"}),N("snapshot")&&
r(k,{children:[r("button",{class:"plain",onClick:cn,children:"Compare replicas\u2026"}),r("button",{class:"plain",onClick:dn,children:["Snapshot ",C.value,"\u2026"]})]})]})]})}
var Yi=e=>e<10?e.toFixed(1):T(e);function Br(e){let[t,n]=e>=1e9?["GB",1e9]:["MB",1e6];return{unit:t,format:o=>(o/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function Xi(){
let e=Ve.value,t=u=>e.map(u),n=(...u)=>Math.max(0,...e.flatMap(f=>u.map(c=>c(f))).filter(f=>f>0)),o=[...new Set(e.flatMap(u=>Object.keys(u.lag)))].sort(),s=Br(n(
u=>u.database,u=>u.log)),i=Br(n(u=>u.memory)),a=U.value.find(u=>u.leader),l=fe.value?null:a?r(k,{children:["Measured on ",r("a",{href:Te(a),children:"the leader"})]}):
"Measured on the leader";return r("div",{class:"charts",children:[r(Ze,{title:"Writes",unit:"/s",lines:[{points:t(u=>u.writes)}],least:10}),r(Ze,{title:"Reads",
unit:"/s",lines:[{points:t(u=>u.reads)}],least:10}),r(Ze,{title:"Write latency",unit:"ms",lines:[{name:"p50",points:t(u=>u.p50)},{name:"p99",points:t(u=>u.p99)}],
format:Yi,least:5,instead:l}),r(Ze,{title:"Replication lag",unit:"entries",lines:(o.length?o:[""]).map(u=>({name:u||C.value,points:t(f=>f.lag[u]??NaN)})),least:100}),
r(Ze,{title:"Disk",unit:s.unit,lines:[{name:"log",points:t(u=>u.log)},{name:"database",points:t(u=>u.database)}],format:s.format,least:1e6}),r(Ze,{title:"Memory",
unit:i.unit,lines:[{points:t(u=>u.memory)}],format:i.format,least:1e6})]})}function Zi(){let[e,t]=[Wn.value,Le.value],n=fe.value&&e&&t&&e!==t?sr(e,t):[],o=n.reduce(
(i,a)=>i+a.ms,0);if(o===0)return null;let s=i=>i<10?i.toFixed(2):T(i);return r("div",{class:"stages",children:[r("h2",{children:["An average write takes ",s(o),
" ms"]}),r("ol",{children:n.map((i,a)=>r("li",{class:`s${a} ${i.ms<o*.08?"small":""}`,style:{flex:`${i.ms/o} 0 0`},title:`${s(i.ms)} ms ${i.name}`,children:[r("\
b",{children:s(i.ms)})," ",i.name]}))})]})}var Ur=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.sqlite3],
["Store",e=>Object.fromEntries(Object.entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.snapshot_store],
["System",e=>({...e.os,...e.runtime,...e.build,...e.node})]];function ea({tree:e}){let t=[],n=(o,s)=>{if(s!==null&&typeof s=="object"&&!Array.isArray(s))for(let[
i,a]of Object.entries(s))n(o?`${o}.${i}`:i,a);else t.push([o,typeof s=="string"?s:JSON.stringify(s)])};return n("",e),r("dl",{children:t.map(([o,s])=>r("div",{children:[
r("dt",{children:o}),r("dd",{children:s||"\u2013"})]}))})}function ta(){let[e,t]=v(""),n=M.value;if(!n)return null;let o=JSON.stringify(n,null,2),s=Ur.find(([i])=>i===
e);return r("section",{class:"more",children:[r("p",{children:[r("span",{class:"faint",children:["More about ",C.value]}),[...Ur.map(([i])=>i),"Status as JSON"].
map(i=>r("button",{class:"link","aria-expanded":e===i,onClick:()=>t(e===i?"":i),children:i}))]}),s&&r(ea,{tree:s[1](n)}),e==="Status as JSON"&&r(k,{children:[r(
"button",{class:"plain",onClick:()=>Y(o),children:"Copy"}),r("pre",{tabIndex:0,children:o})]})]})}function jr(){let e=M.value,t=e?.store.raft;return r("section",
{class:`page cluster ${P.value?"past":""}`,children:[r(Ji,{}),e?.store.open&&r(k,{children:[r(Ir,{}),r("div",{class:"part",children:[r("h2",{children:C.value}),
r("span",{class:"soft",children:["up ",Z(at(e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft ",e.store.addr," \xB7 term ",t?.term]})]}),r(Xi,{}),r(
Zi,{}),r(ta,{})]})]})}function ut(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new $e(na(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],o=>parseInt(o,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var na=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function Fr(e){let t=ut(e);return t===null?"NULL":t instanceof
$e?"number":t instanceof Uint8Array?"blob":"text"}var to=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function Hr(e,t){let n=to(e).map(s=>ut(t[s]??""));return e.
parameters.length>0&&e.parameters.every(s=>!s.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((s,i)=>[s.slice(1),n[i]??null]))}:{sql:e.sql,
values:n}}var Pe=26,Kr=3,oa=100,Wr=64,ra=15e6,sa=0,mn=class{constructor(t){this.options=t;this.box.className="grid",this.box.tabIndex=0,this.box.setAttribute("role","grid"),
this.box.setAttribute("aria-label",t.label),this.#o.className="grid-head",this.#o.setAttribute("role","row"),this.#i.className="grid-space",this.#i.setAttribute(
"role","rowgroup"),this.box.append(this.#o,this.#i),this.box.addEventListener("scroll",()=>this.draw(),{passive:!0}),this.box.addEventListener("click",n=>this.#b(
n)),this.box.addEventListener("dblclick",()=>t.open?.(this.row(this.#t[0]),this.#t[1])),this.box.addEventListener("keydown",n=>this.#y(n)),this.#f.observe(this.
box)}options;box=document.createElement("div");#o=document.createElement("div");#i=document.createElement("div");#a=new Map;#e=0;#r=null;#s=-1;#n=!1;#t=[0,0];#l=[];#u=[];#f=new ResizeObserver(
()=>this.draw());#d=`grid-${++sa}`;end(){this.#f.disconnect()}row(t){return this.#r?.[t]??t}grow(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#r=null),this.#e=
t,n&&this.#h(),this.box.setAttribute("aria-rowcount",String(t+1)),this.#i.style.height=`${Math.min(ra,t*Pe)}px`,this.#r&&this.#r.length!==t&&this.#m(),this.draw()}#h(){
let{columns:t,value:n,numbered:o=!0}=this.options,s=Math.min(oa,this.#e),i=Array.from({length:s},(p,m)=>m);this.#u=t.map((p,m)=>{let d=i.map(h=>n(h,m)).filter(h=>h!==
null);return this.options.numeric?.[m]??(d.length>0&&d.every(Xe))}),this.#l=t.map((p,m)=>{let d=Math.max(...i.map(h=>Se(n(h,m)).length),4);return Math.round(Math.
min(360,Math.max(56,p.length*7.6+28,d*7.3+26)))});let a=o?64:12,l=this.#l.at(-1)??0,u=this.#l.reduce((p,m)=>p+m,a)-l,f=u+Wr<=this.box.clientWidth?Math.min(l,Wr):
l,c=this.#l.slice(0,-1).map(p=>`${p}px`);this.box.style.setProperty("--columns",[`${a}px`,...c,`minmax(${f}px, 1fr)`].join(" ")),this.box.style.setProperty("--l\
east",`${u+f}px`),this.#p()}#p(){let t=this.options.columns.map((n,o)=>{let s=document.createElement("div");s.setAttribute("role","columnheader"),s.className=this.#u[o]?
"num":"";let i=document.createElement(this.options.sortable?"button":"span");return i instanceof HTMLButtonElement&&(i.tabIndex=-1),i.textContent=n,i.title=n,i.
dataset.column=String(o),s.append(i),o===this.#s&&(s.setAttribute("aria-sort",this.#n?"descending":"ascending"),i.insertAdjacentText("beforeend",this.#n?" \u2193":
" \u2191")),s});this.#o.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,value:o,mark:s,link:i,numbered:a=!0}=this.options,l=this.row(t),
u=document.createElement("div");u.className=`grid-row ${s?.(l,-1)??""}`,u.setAttribute("role","row"),u.setAttribute("aria-rowindex",String(t+2)),u.style.top=`${t*
Pe}px`;let f=document.createElement("span");f.className="grid-number",a&&(f.textContent=T(t+1)),u.append(f);for(let c=0;c<n.length;c++){let p=o(l,c),m=document.
createElement("span"),d=t===this.#t[0]&&c===this.#t[1];m.setAttribute("role","gridcell"),m.className=`${p===null?"null":this.#u[c]?"num":""} ${s?.(l,c)??""} ${d?
"at":""}`,m.dataset.cell=`${t},${c}`,d&&(m.id=`${this.#d}-at`);let h=p===null?void 0:i?.(l,c);if(h){let g=document.createElement("a");g.href=h,g.tabIndex=-1,g.textContent=
Se(p),m.append(g)}else m.textContent=Se(p);u.append(m)}return u}draw(t=!1){let n=Math.max(0,Math.floor(this.box.scrollTop/Pe)-Kr),o=Math.min(this.#e,n+Math.ceil(
this.box.clientHeight/Pe)+2*Kr);for(let[i,a]of this.#a)!t&&i>=n&&i<o||(a.remove(),this.#a.delete(i));let s=document.createDocumentFragment();for(let i=n;i<o;i++){
if(this.#a.has(i))continue;let a=this.#g(i);this.#a.set(i,a),s.append(a)}this.#i.append(s),this.#e>0&&this.box.setAttribute("aria-activedescendant",`${this.#d}-\
at`)}#b(t){let n=t.target,o=n.closest("[data-cell]")?.dataset.cell,s=n.closest("button[data-column]")?.dataset.column;o&&this.select(...o.split(",").map(Number)),
s&&this.#_(Number(s))}select(t,n){let o=this.#t;this.#t=[Math.min(this.#e-1,Math.max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),o[0]!==
this.#t[0]&&this.options.selected?.(this.row(this.#t[0])),this.draw(),this.#c(...o)?.classList.remove("at"),this.#c(...o)?.removeAttribute("id");let s=this.#c(...this.#t);
s?.classList.add("at"),s&&(s.id=`${this.#d}-at`)}#c(t,n){return this.#a.get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,o=t*Pe,[s,i]=[this.#o.
offsetHeight,this.box.clientHeight];o<this.box.scrollTop&&(this.box.scrollTop=o),o+Pe>this.box.scrollTop+i-s&&(this.box.scrollTop=o+Pe-i+s);let a=this.#l.slice(
0,n).reduce((u,f)=>u+f,this.options.numbered===!1?12:64),l=this.#l[n]??0;a<this.box.scrollLeft&&(this.box.scrollLeft=n===0?0:a),a+l>this.box.scrollLeft+this.box.
clientWidth&&(this.box.scrollLeft=a+l-this.box.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#m(),this.#p(),
this.draw(!0)}#m(){let t=this.#s;if(t<0){this.#r=null;return}let n=a=>a===null?0:Xe(a)?1:typeof a=="string"?2:3,o=Array.from({length:this.#e},(a,l)=>this.options.
value(l,t)),s=Uint8Array.from(o,n),i=this.#n?-1:1;this.#r=Int32Array.from({length:this.#e},(a,l)=>l).sort((a,l)=>{let[u,f]=[o[a],o[l]],c=(s[a]??0)-(s[l]??0);return c?
c*i:u<f?-i:u>f?i:a-l})}#y(t){if(t.target!==this.box)return;let[n,o]=this.#t,s=Math.max(1,Math.floor(this.box.clientHeight/Pe)-2),i=t.ctrlKey||t.metaKey,a=this.#e-
1,u={ArrowUp:[i?0:n-1,o],ArrowDown:[i?a:n+1,o],ArrowLeft:[n,o-1],ArrowRight:[n,o+1],PageUp:[n-s,o],PageDown:[n+s,o],Home:[0,o],End:[a,o]}[t.key],f=this.row(n);if(u)
this.select(...u);else{if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(f,o);else if(t.key==="Delete")this.options.clear?.(f,o);else if(i&&t.key==="\
c"&&!getSelection()?.toString())Y(ee(this.options.value(f,o)));else if(t.key==="Escape")this.box.blur();else return}t.preventDefault()}cellBox(t,n){let o=this.#r?
this.#r.indexOf(t):t;return this.#c(o,n)?.getBoundingClientRect()}};function hn(e){let t=B(null),n=B(null);return ve(()=>{let o=new mn(e.options);return n.current=o,t.current?.replaceChildren(o.box),o.grow(e.rows),e.grid?.(o),()=>{
o.end(),e.grid?.(null)}},[e.of]),ve(()=>n.current?.grow(e.rows),[e.rows]),ve(()=>n.current?.draw(!0),[e.version]),r("div",{class:"result-body",ref:t})}var Vr=1e4,Gr=e=>/[",\r\n]/.test(e)?`"${e.replaceAll('"','""')}"`:e;function ia(e){return typeof e=="bigint"?e.toString():JSON.stringify(e instanceof Uint8Array?
ee(e):e)}var Qr={csv:e=>`${e.map(Gr).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function zr(e,t,n,o){return e==="csv"?`${n.map(s=>Gr(ee(s))).join()}\r
`:e==="markdown"?`| ${n.map(s=>Se(s).replaceAll("|","\\|")).join(" | ")} |
`:`${o?"":`,
`}{${n.map((s,i)=>`${JSON.stringify(t[i])}:${ia(s)}`).join()}}`}var Jr=e=>e==="json"?`
]
`:"";function Yr(e,t,n){return Qr[e](t)+n.map((o,s)=>zr(e,t,o,s===0)).join("")+Jr(e)}var aa={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function no(e,t){
let{columns:n}=t,o=[],s=0,i=a=>{for(let l=0;l<a.length;l+=Vr)o.push(a.slice(l,l+Vr).map(u=>zr(e,n,u,s++===0)).join(""));return!0};if(t.state==="cut"){J("All row\
s are being fetched\u2026");let a=await pe(`/db/query?blob_array&stored_dates&level=${t.level}`,[t.statement],(u,f,c)=>({columns:n}=f,i(c))),l=a.error??a.results[0]?.
error;if(l)return J(`Nothing was saved: ${l}`)}else i(t.rows);yr([Qr[e](n),...o,Jr(e)],`result.${e}`,aa[e]),J(`${Q(s,"row")} saved.`)}var la=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*ua(e){for(let t of e.matchAll(la)){let n=t[0],[o,s]=[t.index,t.index+n.length],i=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(i!==void 0?yield{kind:"wo\
rd",text:`"${i}`,from:o,to:s}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:o,to:s}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:o,to:s}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:o,to:s})}}var ca=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),da=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),he=e=>ca.has(e.verb);function qe(e){let t=[],n=[];for(let o of ua(e))o.kind!=="end"||fa(n)?n.push(o):(n.length&&t.push(Xr(
e,n)),n=[]);return n.length&&t.push(Xr(e,n)),t}function fa(e){let t=e.slice(0,4).map(s=>s.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function Xr(e,t){let[n,o]=[t[0]?.from??0,t.at(-1)?.to??0],s=t.
filter(i=>i.kind==="parameter").map(i=>i.text);return{sql:e.slice(n,o),from:n,to:o,line:e.slice(0,n).split(`
`).length,verb:pa(t),parameters:s.filter((i,a)=>i==="?"||s.indexOf(i)===a),words:new Set(t.filter(i=>i.kind==="word").map(i=>i.text.replace(/^"/,"").toLowerCase()))}}
function pa(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let o of e)if(o.kind==="open"&&n++,o.kind==="close"&&n--,n===0&&o.kind==="w\
ord"&&da.has(o.text.toUpperCase()))return o.text.toUpperCase();return t}function oo(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var ma=1e5,ha=64*1024*1024,es=1e3,ga=5,Ot=y([]),ae=y(null),le=y(null),q=y(null),et="lost",so=()=>({"x-quorlite-transaction":q.value??""});addEventListener("page\
hide",()=>{q.value&&W("/db/transaction/rollback",{method:"POST",headers:so(),keepalive:!0}).catch(()=>{}),q.value=null});function At({level:e,freshness:t,strict:n}){
let o=e==="none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${o}&blob_array&stored_dates&timings`}var Nt=[],Pt=()=>{
Ot.value=Nt.map(e=>({...e}))};function ts(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,
level:n}}function io(e,t,n){let o=0,s=!1;return(i,a,l)=>{let u=e[i];if(!u)return!0;u.columns=a.columns;let f=n?ma-u.rows.length:1/0;for(let c of l.length>f?l.slice(
0,f):l)u.rows.push(c);return o+=l.reduce((c,p)=>c+p.reduce((m,d)=>m+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),u.count=u.rows.length,u.seconds=
(performance.now()-t)/1e3,s||(s=!0,requestAnimationFrame(()=>{s=!1,Pt()})),!n||l.length<=f&&o<ha}}var ba=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(
e);function gn(e,t,n){let o=(performance.now()-n)/1e3;e.forEach((s,i)=>{let a=t.results[i];s.seconds=o,s.servedBy=t.servedBy,s.index=t.index,s.columns=a?.columns??
s.columns,s.affected=ba(s.part.verb)?a?.rows_affected??0:void 0,s.warning=a?.warning??"",s.lastId=a?.last_insert_id,s.error=a?.error??t.error??(a||t.isCut?"":"N\
ot run, since a statement before it failed."),s.state=t.isCut?"cut":s.error?"failed":"done"}),Pt()}function Lt(e,t,n){for(let o of e)o.state="failed",o.error=n.
aborted?"Ended by you.":t.message;Pt()}async function ns(e,t,n){let o=`/db/query${At(t)}`;for(let s=1;;s++){let i=performance.now();try{let a=await pe(o,[e.statement],
io([e],i,!0),{signal:n});return le.value=null,gn([e],a,i)}catch(a){if(!(a instanceof G&&a.status===503&&s<ga)||n.aborted)return Lt([e],a,n);le.value={text:`${a.
message.replace(/\.$/,"")}. Tried again in 1 s.`},await new Promise(u=>setTimeout(u,es))}}}async function os(e,t,n,o){let s=performance.now(),i=()=>{is(async a=>os(
e,t,n,a))};try{let a=e.map(p=>p.statement),u=`${e.some(p=>he(p.part)||/\breturning\b/i.test(p.part.sql))?"/db/request":"/db/execute"}${At(t)}`,f=await pe(u,a,io(
e,s,!1),{signal:o,headers:{"idempotency-key":n}});gn(e,f,s);let c=e.some(p=>p.error);f.code==="outcome_unknown"?le.value={text:"It is not known whether this was\
 written. Ask again: it will not run twice.",again:i}:c&&e.length>1&&(le.value={text:"Nothing of this run was written."}),!c&&e.some(p=>vr(p.part.verb))&&se()}catch(a){
Lt(e,a,o),a instanceof G&&a.status===503?le.value={text:"Nothing was written.",again:i}:(a instanceof We||o.aborted)&&(le.value={text:"It is not known whether t\
his was written. Ask again: it will not run twice.",again:i})}}var Zr={immediate:"write",exclusive:"write",concurrent:"concurrent",readonly:"read"},va=["COMMIT",
"END","ROLLBACK"],ro=e=>va.includes(e.verb)&&!e.words.has("to");function _a(e){let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>ro(
n.part))}async function rs(e,t){let n={method:"POST",headers:so(),signal:t};if(e.verb==="BEGIN"){if(q.value&&q.value!==et)throw new Error("cannot start a transa\
ction within a transaction");q.value=et;let s=Object.keys(Zr).find(l=>e.words.has(l))??"",i=JSON.stringify({mode:Zr[s]??"deferred"}),a=await re("/db/transaction",
{method:"POST",body:i,signal:t});if(!a.transaction)throw new Error(a.error);q.value=a.transaction;return}if(!q.value)throw new Error(`cannot ${e.verb==="ROLLBAC\
K"?"rollback":"commit"} - no transaction is active`);if(q.value===et){if(q.value=null,e.verb==="ROLLBACK")return;throw new Error("nothing was committed: the tra\
nsaction had failed before")}let o=await re(`/db/transaction/${e.verb==="ROLLBACK"?"rollback":"commit"}`,n);if(o.error)throw new Error(o.error);q.value=null}async function ya(e,t,n){
for(let[o,s]of e.entries()){let i=performance.now();try{if(s.part.verb==="BEGIN"||ro(s.part))await rs(s.part,n),gn([s],{results:[{}],servedBy:null,index:0,isCut:!1},
i);else{if(q.value===et)throw new Error("Not run: the transaction has failed. Roll it back, and begin again.");{let a=`${q.value?"/db/request":"/db/execute"}${At(
t)}`,l=q.value?so():{};gn([s],await pe(a,[s.statement],io([s],i,!1),{signal:n,headers:l}),i)}}}catch(a){let l=a instanceof G&&a.status===409||n.aborted,u=ro(s.part);
l&&q.value&&!(u&&n.aborted)&&(q.value=u?null:et),Lt([s],a instanceof G&&a.status===409?new Error(JSON.parse(a.message).error):a,n)}if(s.error)return Lt(e.slice(
o+1),new Error("Not run, since a statement before it failed."),n)}}async function ao(e){try{await rs({verb:e,words:new Set}),le.value={text:e==="COMMIT"?"The tr\
ansaction was committed.":"Nothing of the transaction was written."}}catch(t){let n=t instanceof G&&t.status===409;n&&(q.value=null),le.value={text:n?JSON.parse(
t.message).error:t.message}}}var tt=y(null);function bn(){tt.value?.abort(),tt.value=null}async function ss(e){let t=new AbortController,{signal:n}=t;for(tt.value=
t;!n.aborted&&Nt[0];){let{part:o,statement:s}=Nt[0];try{let i=await W(`/db/subscribe?level=${e.level}`,{method:"POST",headers:{"content-type":"application/json"},
body:ze([s]),signal:n});for await(let a of nr(i)){let{error:l}=JSON.parse(a);if(l)throw new G(200,l);let u=ts(o,s,e.level);if(await ns(u,e,n),n.aborted)return;Nt=
[u],Pt()}}catch(i){if(n.aborted)return;if(i instanceof G&&i.status!==503)return le.value={text:`This is not watched: ${i.message}`},bn()}await new Promise(i=>setTimeout(
i,es))}}async function is(e){bn(),ae.value?.abort();let t=new AbortController;ae.value=t,le.value=null;try{await e(t.signal)}finally{ae.value===t&&(ae.value=null)}}
function as(e,t){let n=e.map(({part:o,statement:s})=>ts(o,s,t.level));return Nt=n,Pt(),is(async o=>{if(q.value||_a(n))return ya(n,t,o);if(n.some(s=>!he(s.part)))
return os(n,t,Oe(),o);for(let s of n)o.aborted?Lt([s],null,o):await ns(s,t,o)})}function ls(e,t,n){if(!he(e.part))return e.index?`at index ${e.index.toLocaleString(
"en-US")}`:"";let o=e.level==="weak"||e.level==="strong",s=o?n||"the leader":t||"this node";return`read on ${s}${s===n&&(o||fe.value)?", the leader,":""} at lev\
el ${e.level}`}var wa=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function xa(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"runs":e.affected===
void 0?"done":`${Q(e.affected,"row")} changed`:`${e.state==="cut"?"first ":""}${Q(e.count,"row")}`}function us({settings:e}){let[t,n]=v(0),[o,s]=v("rows"),i=Ot.
value,a=i[0]?.rows;O(()=>n(Math.max(0,i.length-1)),[a]);let l=i.findIndex(f=>f.state==="failed");O(()=>{l>=0&&n(l)},[l]);let u=i[t]??i.at(-1);return u?r("sectio\
n",{class:"result","aria-label":"Results",children:[r("div",{class:"tabs",children:[i.map((f,c)=>r("button",{"aria-pressed":f===u,class:f.state==="failed"?"fail\
ed":"",onClick:()=>n(c),children:["Line ",f.part.line," ",r("span",{children:xa(f)})]})),r("span",{class:"grow"}),he(u.part)&&i.length===1&&!q.value&&(u.state===
"done"||tt.value)&&r("button",{"aria-pressed":tt.value!==null,title:"Read again whenever the result changes",onClick:()=>tt.value?bn():void ss(e),children:"Watc\
h"}),he(u.part)&&wa.map(([f,c])=>r("button",{"aria-pressed":o===f,onClick:()=>s(f),children:c}))]}),r(ka,{}),r($a,{result:u,view:he(u.part)?o:"rows"}),r(Ta,{result:u,
settings:e})]}):r("div",{class:"result empty soft late",children:ae.value?"Reading\u2026":"Write a statement and run it. What it answers appears here."})}function ka(){
let e=le.value;return e&&r("p",{class:"trouble",role:"status",children:[e.text," ",e.again&&r("button",{onClick:e.again,children:"Ask again"})]})}function $a({result:e,
view:t}){let[n,o]=v(null);if(e.state==="failed"&&t!=="plan")return r("div",{class:"result-body",children:r("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return r(Ea,{result:e});if(e.columns.length===0){let i=e.affected===void 0?"Done.":`${Q(e.affected,"row")} changed${e.index?`, at index ${T(e.index)}`:
""}.`,a=e.part.verb==="INSERT"&&e.lastId?` The last row is ${e.lastId}.`:"";return r("div",{class:"result-body empty",children:[r("p",{children:e.state==="runni\
ng"?"Runs\u2026":i+a}),e.warning&&r("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return r(Sa,{result:e});let s={columns:e.columns,value:(i,a)=>e.
rows[i]?.[a]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(i,a)=>o(ee(e.rows[i]?.[a]??null))};return r(k,{children:[r(hn,{of:e.rows,rows:e.count,options:s}),
n!==null&&r(Ae,{label:"The whole value",class:"value",onClose:()=>o(null),children:[r("pre",{tabIndex:0,children:n}),r("form",{onSubmit:i=>(i.preventDefault(),o(
null)),children:[r("button",{type:"button",class:"plain",onClick:()=>Y(n),children:"Copy"}),r("button",{class:"plain",autofocus:!0,children:"Close"})]})]})]})}var lo=40;
function Sa({result:e}){let{columns:t,rows:n}=e,o=t.map((p,m)=>n.length>0&&n.slice(0,100).every(d=>d[m]===null||Xe(d[m]??null))),[s,i]=v(Math.max(0,o.lastIndexOf(
!0))),[a,l]=v(Math.max(0,o.indexOf(!1)));if(!o.includes(!0))return r("div",{class:"result-body empty",children:"No column holds numbers only."});let u=n.slice(0,
lo),f=Math.max(...u.map(p=>Math.abs(Number(p[s]??0))),Number.MIN_VALUE),c=(p,m,d,h)=>r("label",{class:"pick",children:[p," ",r("select",{value:m,onChange:g=>d(Number(
g.currentTarget.value)),children:t.map((g,b)=>h(b)&&r("option",{value:b,children:g}))})]});return r("div",{class:"result-body bars",tabIndex:0,role:"group","ari\
a-label":"Chart",children:[r("p",{children:[c("Bars of",s,i,p=>o[p]===!0)," ",c("for each",a,l,()=>!0),n.length>lo&&r("span",{class:"soft",children:[" The first\
 ",lo," rows."]})]}),u.map(p=>r("div",{children:[r("span",{children:Se(p[a]??null)}),r("i",{style:{width:`${Math.abs(Number(p[s]??0))/f*62}%`}}),r("b",{children:Se(
p[s]??null)})]}))]})}function uo({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"reads a whole index":"reads the whole table":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.
test(e)?"sorts":/AUTOMATIC/.test(e)?"makes an index for this query alone":""}function Ea({result:e}){let[t,n]=v(null);O(()=>{n(null);let s={...e.statement,sql:`\
EXPLAIN QUERY PLAN ${e.part.sql}`};Je([s],"&level=none").then(([i])=>{let a=new Map([[0,-1]]),l=(i?.rows??[]).map(([u,f,,c])=>{let p=(a.get(f)??-1)+1;return a.set(
u,p),{depth:p,text:String(c)}});n(l)},i=>n(i.message))},[e.statement]);let o=Fe(()=>Array.isArray(t)&&t.some(s=>uo(s)==="reads the whole table"),[t]);return t===
null?r("div",{class:"result-body empty soft late",children:"Reading\u2026"}):typeof t=="string"?r("div",{class:"result-body",children:r("p",{class:"error",role:"\
alert",children:t})}):r("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[r("ol",{class:"plan",children:t.map(s=>r("li",{class:uo(
s)==="reads the whole table"?"watch":"",style:{marginLeft:`${s.depth*24}px`},children:[r("code",{children:s.text}),r("span",{children:uo(s)})]}))}),o&&r("p",{class:"\
hint",children:"SCAN reads every row of the table. An index on the columns that WHERE compares may spare that."})]})}function Ta({result:e,settings:t}){let{columns:n,
rows:o,state:s}=e,i=he(e.part)?`/db/query${At(t)}`:"/db/request",a={type:"application/json",body:ze([e.statement])},l=u=>()=>Y(Yr(u,n,o),`${Q(o.length,"row")} c\
opied.`);return r("div",{class:"foot",children:[r("span",{role:"status",children:[s==="running"&&"Reading\u2026 ",n.length>0&&`${s==="cut"?"First ":""}${Q(e.count,
"row")} in `,an(e.seconds)]}),r("span",{children:s==="failed"?"":ls(e,C.value,X.value)}),s==="cut"&&r("span",{children:"There are more: Download gets them all."}),
r("span",{class:"grow"}),n.length>0&&s!=="running"&&r(k,{children:[r(Ee,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l("csv")},{name:"Copy as J\
SON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),r(Ee,{label:"Download all rows",actions:()=>[{name:"Download CSV",run:()=>{
no("csv",e)}},{name:"Download JSON",run:()=>{no("json",e)}}],children:"Download\u2026"})]}),r("button",{onClick:()=>Y(rn(i,a),"Copied as a curl command."),children:"\
Request as curl"})]})}var Ca=100;function co(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var _n=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),ce=y(
co("query.text","")),Dt=y(0),qt=y({}),Ie=y(co("query.history",[])),De=y({level:"weak",freshness:"",strict:!1,...co("query.settings",{})}),ue=null;function yn(e){
ce.value=e,ue?.write(e),location.hash="query"}function wn(){let e=ue?.selection();if(e&&e.from!==e.to){let n=ce.value.slice(0,e.from).split(`
`).length-1;return qe(ce.value.slice(e.from,e.to)).map(o=>({...o,line:o.line+n}))}let t=oo(qe(ce.value),Dt.value);return t?[t]:[]}function ct(e){if(e.length===0||
P.value)return!0;ue?.blame(0);let t=ce.value.trim();Ie.value=[t,...Ie.value.filter(o=>o!==t)].slice(0,Ca),_n("query.history",Ie.value);let n=e.map(o=>({part:o,statement:Hr(
o,qt.value)}));return as(n,De.value).then(()=>ue?.blame(Ot.value.find(o=>o.state==="failed")?.part.line??0)),!0}function Ra(){let e=ce.value,t=e===""?0:Ie.value.
indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=Ie.value[t];return n===void 0||e!==""&&Dt.value!==e.length?!1:(ue?.write(n),!0)}function Ma(){let e=B(null),[t,n]=v("");O(()=>{let s=!1;return import("./editor.js").
then(({mount:i})=>{s||!e.current||(ue=i(e.current,{text:ce.value,statements:qe,changed:(a,l)=>{ce.value=a,Dt.value=l,_n("query.text",a)},keys:{"Mod-Enter":()=>ct(
wn()),"Mod-Shift-Enter":()=>ct(qe(ce.value)),ArrowUp:Ra}}),Dt.value=0,o(),ue.focus())},()=>n("The editor could not be loaded. Load this page again.")),()=>{s=!0,
ue?.end(),ue=null}},[]);let o=()=>ue?.know(Object.fromEntries((I.value?.tables??[]).map(s=>[s.name,s.columns.map(({name:i,type:a})=>({label:i,detail:a}))])));return O(
o,[I.value]),r("div",{class:"editor",ref:e,children:t})}function Na(){let e=I.value?.tables??[],t=new Set(qe(ce.value).flatMap(o=>[...o.words])),n=e.filter(o=>t.
has(o.name.toLowerCase()));return e.length===0?r("p",{class:"soft late",children:I.value?"No tables yet.":"Reading\u2026"}):r(k,{children:(n.length?n:e).map(o=>r(
k,{children:[r("h2",{children:r("a",{href:`#data/${encodeURIComponent(o.name)}`,children:o.name})}),n.length>0&&r("ul",{children:o.columns.map(s=>r("li",{children:[
s.name,r("span",{children:[s.type,s.key>0&&", key"]})]}))})]}))})}function La(){if(Ie.value.length===0)return r("p",{class:"soft",children:"What you run is kept\
 here, in this browser."});let e=()=>{Ie.value=[],_n("query.history",[])};return r(k,{children:[r("ul",{class:"history",children:Ie.value.map(t=>r("li",{children:r(
"button",{title:t,onClick:()=>(ue?.write(t),ue?.focus()),children:t.replace(/\s+/g," ").slice(0,80)})}))}),r("button",{class:"plain",onClick:e,children:"Clear"})]})}
var It=y([]);function vn(){document.hidden||P.value||!N("leader-ops")||re("/quorlite/queries").then(({queries:e})=>It.value=e,()=>{})}function Oa(){if(!N("leade\
r-ops"))return r("p",{class:"soft",children:"You may not see what others run: that needs the permission leader-ops."});if(It.value.length===0)return r("p",{class:"\
soft",children:"No read runs on this node."});let e=t=>W(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then(vn,vn);return r("ul",{class:"reads",children:It.value.
map(({id:t,sql:n,age:o,client:s})=>r("li",{children:[r("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),r("span",{children:[Z(o),", ",s??"another no\
de"," ",r("button",{onClick:()=>e(t),children:"End it"})]})]}))})}var cs={Tables:Na,History:La,Running:Oa};function Aa(){let[e,t]=v("Tables");O(()=>{vn();let o=setInterval(
vn,3e3);return()=>clearInterval(o)},[]);let n=cs[e];return r("aside",{class:"beside","aria-label":"Help for this text",children:[r("div",{class:"tabs",children:Object.
keys(cs).map(o=>r("button",{"aria-pressed":e===o,onClick:()=>t(o),children:[o," ",o==="Running"&&It.value.length>0&&r("em",{children:It.value.length})]}))}),r("\
div",{class:"beside-body",tabIndex:0,role:"group","aria-label":e,children:r(n,{})})]})}function Pa({parts:e}){let t=[...new Set(e.flatMap(to))];return r(k,{children:t.
map(n=>r("label",{class:"parameter",children:[r("code",{children:n}),r("input",{value:qt.value[n]??"",size:12,"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,
onInput:o=>qt.value={...qt.value,[n]:o.currentTarget.value},onKeyDown:o=>o.key==="Enter"&&ct(wn())}),r("span",{class:"faint",children:Fr(qt.value[n]??"")})]}))})}
function qa(){let e=De.value,t=n=>{De.value={...e,...n},_n("query.settings",De.value)};return r(k,{children:[e.level==="none"&&r(k,{children:[r("label",{class:"\
pick",children:["not older than ",r("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.currentTarget.value})})]}),r("label",{class:"p\
ick",children:[r("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.checked})})," strict"]})]}),r("label",{class:"\
pick",children:["Read level"," ",r("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:br.map(n=>r("option",{children:n}))})]})]})}function Da(e){
e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),ct(e.shiftKey?qe(ce.value):wn()))}function ds(){O(()=>{se()},[]);let e=qe(ce.value),
t=oo(e,Dt.value),n=Ge.value&&t!==void 0&&!he(t),o=N("execute");return r("section",{class:"page query",onKeyDown:Da,children:[r("h1",{class:"unseen",children:"Qu\
ery"}),r("div",{class:"write-area",children:[r(Ma,{}),r(Aa,{})]}),r("div",{class:"run",children:[ae.value?r("button",{class:"main",onClick:()=>ae.value?.abort(),
children:"Stop"}):r("button",{class:"main",disabled:!t||n||P.value!==null,onClick:()=>ct(wn()),children:["Run ",r("kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&
r("button",{class:"plain",disabled:ae.value!==null||Ge.value||P.value!==null,onClick:()=>ct(e),children:"Run all"}),q.value&&r(k,{children:[r("span",{children:q.
value===et?"The transaction has failed, and nothing of it was written.":"A transaction is open."}),r("button",{disabled:ae.value!==null,onClick:()=>ao("COMMIT"),
children:"Commit"}),r("button",{disabled:ae.value!==null,onClick:()=>ao("ROLLBACK"),children:"Roll back"})]}),r(Pa,{parts:t?[t]:[]}),n&&r("span",{class:"soft",children:"\
Writes wait for a leader."}),Ge.value&&!n&&De.value.level!=="none"&&r("button",{onClick:()=>De.value={...De.value,level:"none"},children:"Read at level none: it\
 needs no leader"}),!o&&r("span",{class:"soft",children:[Ne.value.user||"You"," may read, not write."]}),r("span",{class:"grow"}),r(qa,{})]}),r(us,{settings:De.
value})]})}var Bt=200,ge=y({}),Ia=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function dt(e){if(e.type!=="table")return[];let t=Gn(
e),n=t.map(i=>e.columns.find(a=>a.name===i));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(i=>i?.notNull)?t.map(V):[Ia(e)]}function Ut(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?Ye(e):(t.push(e),"?")}async function fs(e,t,n,o){let s=dt(e),i=e.columns.map(_=>`+${V(_.name)}`),a=n?.
towards==="newer",l=[],u=t.trim()?[`(${t}
)`]:[],f=_=>_.length===1?_[0]:`(${_.join(", ")})`;n&&s.length&&u.push(`${f(s)} ${a?">":"<"} ${f(n.key.map(_=>Ut(_,l)))}`);let c=s.length?` ORDER BY ${s.map(_=>`${_}\
 ${a?"ASC":"DESC"}`).join(", ")}`:"",p=u.length?` WHERE ${u.join(" AND ")}`:"",m=`SELECT ${[...s.map(_=>`+${_}`),...i].join(", ")} FROM ${V(e.name)}${p}${c} LIM\
IT ${Bt+1}`,[d]=await Je([{sql:m,values:l}],`&level=${o}`),h=(d?.rows??[]).map(_=>({key:_.slice(0,s.length),cells:_.slice(s.length)})),g=h.length>Bt,b=h.slice(0,
Bt);return a&&b.reverse(),{rows:b,hasNewer:a?g:n!==null,hasOlder:s.length>0&&(a||g)}}async function ft(e,t="",n=""){let o=t.trim()?` WHERE (${t}
)`:"",s=`&level=none${n&&`&db_timeout=${n}`}`,a=(await Je([{sql:`SELECT count(*) FROM ${V(e.name)}${o}`}],s).catch(()=>[]))[0]?.rows[0]?.[0]??null;return Xe(a)?
Number(a):null}var be=y(new Map),fo=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${ee(n)}`)]),pt=(e,t)=>be.value.get(fo(e,t)),kn=e=>[...be.value.values()].filter(
t=>t.table.name===e.name);function ps(e){let t=new Map(be.value),n=fo(e.table,e.row);e.isRemoved||e.changes.size>0?t.set(n,e):t.delete(n),be.value=t}var ms=e=>e instanceof
$e?e.text:Ye(e);function po(e,t,n,o){let s=pt(e,t),i=new Map(s?.changes);ms(o)===Ye(t.cells[n]??null)?i.delete(n):i.set(n,o),ps({table:e,row:t,changes:i,isRemoved:!1})}
function hs(e,t){ps({table:e,row:t,changes:new Map,isRemoved:!pt(e,t)?.isRemoved})}function mo(e){let t=new Map(be.value);for(let n of e)t.delete(fo(n.table,n.row));
be.value=t}function ho(e,t,n){let o=pt(e,t)?.changes;if(!o?.has(n))return t.cells[n]??null;let s=o.get(n)??null;return s instanceof $e?Number(s.text):s}function gs({
table:e,row:t,changes:n,isRemoved:o},s=Ut){let i=[],a=g=>V(e.columns[g]?.name??""),l=[...n].map(([g,b])=>`${a(g)} = ${s(b,i)}`),u=dt(e),f=u.map((g,b)=>`${g} = ${s(
t.key[b]??null,i)}`),m=(o||!e.columns.some(g=>g.key>0)||u.some(g=>/^(_?rowid_?|oid)$/.test(g))?e.columns.map((g,b)=>b):[...n.keys()]).filter(g=>!u.includes(a(g))).
map(g=>`${a(g)} IS ${s(t.cells[g]??null,i)}`),d=[...f,...m].join(" AND ");return{sql:o?`DELETE FROM ${V(e.name)} WHERE ${d}`:`UPDATE ${V(e.name)} SET ${l.join("\
, ")} WHERE ${d}`,values:i}}var go=e=>gs(e,ms).sql,xn={text:"",key:""};async function bs(e){let t=e.map(a=>gs(a)),n=e.map(go).join(";");xn.text!==n&&(xn={text:n,
key:Oe()});let o=await pe("/db/execute",t,()=>!0,{headers:{"idempotency-key":xn.key}});if(o.code==="outcome_unknown")throw new Error("It is not known whether th\
is was written. Write it again: it will not run twice.");let s=o.error??o.results.find(a=>a.error)?.error;if(xn={text:"",key:""},s)throw new Error(`${s}
Nothing was written.`);let i=e.filter((a,l)=>!o.results[l]?.rows_affected);return mo(e),{index:o.index,done:e.length-i.length,left:i}}addEventListener("beforeun\
load",e=>{be.value.size>0&&e.preventDefault()});var ye=(e,t="")=>`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`,vs=2,$n=104,Ba=[8,175];function _s({at:e,isAbove:t,neighbour:n,isLone:o}){let s=o?
92:Ba[e]??0,i=s+$n/2+.5,a=o?i:e===0?116.5:171.5,[l,u,f]=t?[30,51,70]:[141,117,100],c=e===1&&!o,p=m=>m.length>14?`${m.slice(0,13)}\u2026`:m;return r("a",{href:ye(
n.table),children:[r("path",{d:`M${i} ${l}V${u}H${a}V${f}`}),r("circle",{cx:t?i:a,cy:t?30.5:100.5,r:"3"}),r("rect",{x:s+.5,y:t?.5:141.5,width:$n,height:"26",rx:"\
3"}),r("text",{x:s+$n/2,y:t?18:159,"text-anchor":"middle",children:p(n.table)}),r("text",{class:"on",x:c?i-4:i+4,y:t?46:134,"text-anchor":c?"end":"start",children:p(
n.on)})]})}function Ua({table:e}){let t=e.foreignKeys.map(a=>({table:a.table,on:a.from.join(", ")})),n=a=>a.table.toLowerCase()===e.name.toLowerCase(),o=(I.value?.
tables??[]).flatMap(a=>a===e?[]:a.foreignKeys.filter(n).map(l=>({table:a.name,on:l.from.join(", ")})));if(t.length+o.length===0)return r("p",{class:"soft first",
children:"None."});if(t.length>vs||o.length>vs)return r("ul",{class:"columns two",children:[t.map(a=>r("li",{children:[r("b",{children:a.on}),r("span",{children:[
"\u2192 ",r("a",{href:ye(a.table),children:a.table})]})]})),o.map(a=>r("li",{children:[r("b",{children:r("a",{href:ye(a.table),children:a.table})}),r("span",{children:[
a.on," \u2192 this table"]})]}))]});let[s,i]=[t.length?0:62,(o.length?168:98)-(t.length?0:62)];return r("svg",{class:"relations",viewBox:`0 ${s} 288 ${i}`,role:"\
group","aria-label":`Tables beside ${e.name}`,children:[t.map((a,l)=>r(_s,{at:l,isAbove:!0,neighbour:a,isLone:t.length===1})),o.map((a,l)=>r(_s,{at:l,isAbove:!1,
neighbour:a,isLone:o.length===1})),r("g",{class:"here",children:[r("rect",{x:"92.5",y:"70.5",width:$n,height:"26",rx:"3"}),r("text",{x:"144",y:"88","text-anchor":"\
middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function ys({table:e}){let[t,n]=v(!1),o=i=>{let a=e.columns.find(c=>c.name===i),l=e.
foreignKeys.find(c=>c.from.includes(i)),u=e.indexes.some(c=>c.unique&&!c.isOwn&&c.columns.length===1&&c.columns[0]===i&&!a?.key);return[...[a?.key&&"primary key",
a?.notNull&&!a.key&&"not null",u&&"unique",a?.generated&&"computed",a?.default&&`default ${a.default}`].filter(Boolean),l&&`\u2192 ${l.table}`].filter(Boolean).
join(", ")},s=e.indexes.filter(i=>i.isOwn);return r("aside",{class:"structure","aria-label":`How ${e.name} is made`,tabIndex:0,children:[r("h2",{children:"Forei\
gn keys"}),r(Ua,{table:e}),r("h2",{children:"Columns"}),r("ul",{class:"columns",children:e.columns.map(i=>r("li",{children:[r("b",{title:i.name,children:i.name}),
r("span",{children:i.type}),r("span",{title:o(i.name),children:o(i.name)})]}))}),s.length>0&&r("h2",{children:"Indexes"}),r("ul",{class:"columns two",children:s.
map(i=>r("li",{children:[r("b",{title:i.name,children:i.name}),r("span",{children:[i.columns.join(", "),i.unique&&", unique"]})]}))}),e.triggers.length>0&&r("h2",
{children:"Triggers"}),r("ul",{class:"columns two",children:e.triggers.map(i=>r("li",{children:[r("b",{title:i.name,children:i.name}),r("span",{title:i.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.
exec(i.sql)?.[0].toLowerCase()??""})]}))}),r("p",{children:r("button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIE\
W":"TABLE"]})}),t&&r(k,{children:[r("pre",{class:"create",children:e.sql}),r("button",{class:"plain",onClick:()=>Y(e.sql),children:"Copy"})]})]})}var ja=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"the next":e.notNull?"":"NULL";function ws({table:e,close:t}){let[n,o]=v({}),[s,i]=v(""),a=B(Oe()),
l=e.columns.filter(f=>!f.generated),u=async()=>{let f=l.filter(d=>n[d.name]),c=[],p=f.map(d=>{let h=n[d.name]??"";return Ut(/char|clob|text/.test(d.type)?h:ut(h),
c)}),m=f.length?`(${f.map(d=>V(d.name)).join(", ")}) VALUES (${p.join(", ")})`:"DEFAULT VALUES";try{let d=await pe("/db/execute",[{sql:`INSERT INTO ${V(e.name)}\
 ${m}`,values:c}],()=>!0,{headers:{"idempotency-key":a.current}});d.code!=="outcome_unknown"&&(a.current=Oe());let h=d.error??d.results[0]?.error;if(h)throw new Error(
h);J(`1 row inserted, at index ${T(d.index)}.`),t(!0)}catch(d){i(d.message)}};return r(Ae,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[r("h2",{children:["Insert a row into ",e.name]}),r("form",{onSubmit:f=>(f.preventDefault(),void u()),children:[r("div",{class:"fields",children:l.map(
(f,c)=>r("label",{children:[r("code",{children:f.name}),r("span",{class:"faint",children:f.type}),r("input",{autofocus:c===0,value:n[f.name]??"",placeholder:ja(
f),autocomplete:"off",spellcheck:!1,onInput:p=>{o({...n,[f.name]:p.currentTarget.value}),a.current=Oe()}})]}))}),s&&r("p",{class:"error",role:"alert",children:s}),
r("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),r("button",{class:"write",children:"Insert row"})]})]})}var Fa={rows:[],hasNewer:!1,hasOlder:!1},Ha=(e,t,n,o)=>{let s=e.columns[t]?.type??"";return/char|clob|text/.test(s)||s===""&&typeof o=="string"?n:ut(n)};function xs(e,t,n){
let o=`DROP ${e.toUpperCase()} ${V(t)}`,s=ze([{sql:o}]);me.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`${n?`Its ${Q(n,"row")} go`:"All its rows go"} with\
 it, on every node.`:"The data stays.","Only a backup brings it back."],request:{method:"POST",path:"/db/execute",type:"application/json",body:s},word:`Drop ${e}`,
kind:"danger",typed:e==="table"?t:void 0,permission:"execute",run:async()=>{let i=await(await W("/db/execute",{method:"POST",headers:{"content-type":"applicatio\
n/json"},body:s})).json(),a=i.error??i.results[0]?.error;if(a)throw new Error(a);J(`${t} is dropped.`),e!=="index"&&(location.hash="data"),await se()}}}function Ka({
grid:e,editing:t,done:n}){let o=B(null),s=e.cellBox(t.row,t.column);if(ve(()=>o.current?.select(),[]),!s)return null;let i=a=>{a.stopPropagation(),a.key==="Esca\
pe"&&n(null),a.key==="Enter"&&!a.isComposing&&n(o.current?.value??"")};return r("input",{ref:o,class:"cell-field mono","aria-label":"New value",style:{left:`${s.
left}px`,top:`${s.top}px`,width:`${Math.max(120,s.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:i,onBlur:a=>n(a.currentTarget.value===t.text?null:a.currentTarget.
value)})}function Wa({table:e,after:t}){let[n,o]=v({busy:!1,error:""}),s=kn(e),i=Jt(async()=>{o({busy:!0,error:""});try{let c=await bs(kn(e));o({busy:!1,error:""}),
c.done&&J(`${Q(c.done,"row")} changed, at index ${T(c.index)}.`),t(c.left)}catch(c){o({busy:!1,error:c.message})}},[e,t]);if(O(()=>{let c=p=>{(p.ctrlKey||p.metaKey)&&
p.key==="Enter"&&kn(e).length&&!document.querySelector("dialog[open]")&&i()};return addEventListener("keydown",c),()=>removeEventListener("keydown",c)},[i]),s.length===
0)return null;let a=s.reduce((c,p)=>c+p.changes.size,0),l=s.filter(c=>c.isRemoved).length,u=[a>0&&`${Q(a,"cell")} changed`,l>0&&`${Q(l,"row")} deleted`].filter(
Boolean).join(", "),f=Ge.value||P.value!==null;return r("section",{class:"pending","aria-label":"Changes that are not yet written",children:[r("header",{children:[
r("b",{children:[u,", not yet written"]}),r("span",{class:"grow"}),r("button",{onClick:()=>mo(s),children:"Discard"}),r("button",{class:"write",disabled:n.busy||
f,onClick:i,children:[n.busy?"Writing\u2026":`Write ${Q(s.length,"row")}`," ",r("kbd",{children:"Ctrl \u21B5"})]})]}),r("pre",{tabIndex:0,children:kr(s.map(c=>`${go(
c)};`).join(`
`)).map((c,p)=>p%2===0?c:c.startsWith("'")?r("i",{children:c}):r("b",{children:c}))}),n.error&&r("p",{class:"error",role:"alert",children:n.error}),r("p",{children:f?
"Writes wait for a leader. The changes stay here.":"A row that somebody has changed meanwhile is left as it is, and you are told."})]})}function Va({table:e,inserted:t,
filter:n}){let[o,s]=v(!1),i=ge.value[e.name],a=N("execute"),l=e.type==="view"?"view":"table",u=[{name:"Copy CREATE text",run:()=>{Y(e.sql)}},...a?e.indexes.filter(
c=>c.isOwn).map(c=>({name:`Drop index ${c.name}\u2026`,red:!0,run:()=>xs("index",c.name,null)})):[],...a?[{name:`Drop ${l}\u2026`,red:!0,run:()=>xs(l,e.name,i)}]:
[]],f=()=>yn(`SELECT ${e.columns.map(c=>V(c.name)).join(", ")}
FROM ${V(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return r("header",{children:[r("h1",{children:e.name}),r("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:c=>location.hash=ye(c.
currentTarget.value),children:I.value?.tables.map(c=>r("option",{children:c.name}))}),r("span",{class:"soft",children:typeof i=="number"?Q(i,"row"):e.type==="ta\
ble"?"":`${e.type}, read only`}),r("span",{class:"grow"}),a&&e.type==="table"&&r("button",{class:"plain",onClick:()=>s(!0),children:"Insert row"}),r("button",{class:"\
plain",onClick:f,children:"Query\u2026"}),r(Ee,{label:`More about ${e.name}`,class:"icon",actions:()=>u,children:r(fn,{})}),o&&r(ws,{table:e,close:c=>{s(!1),c&&
t()}})]})}function ks({table:e,filter:t}){let[n,o]=v(null),[s,i]=v(null),[a,l]=v(1),[u,f]=v(""),[c,p]=v(null),[m,d]=v(null),[h,g]=v(0),b=B(null),_=N("execute")&&
dt(e).length>0,$=Jt(async w=>{let x=Ge.value?"none":"weak";try{o(await fs(e,t,w,x)),f("")}catch(H){f(H.message)}},[e,t]);O(()=>{$(s)},[s,$]),O(()=>{t&&ft(e,t,"1\
s").then(d)},[e,t]);let L=Jt((w=[])=>{let x=w.map(H=>H.row.key.map(ee).join(", "));x.length&&J(`Row ${x.join("; ")} was changed by somebody else. It is left as \
it is.`),$(s),ft(e,"","200ms").then(H=>ge.value={...ge.value,[e.name]:H})},[$,s,e]),R=w=>{let x=w==="older"?n?.rows.at(-1):n?.rows[0];x&&(l(Math.max(1,w==="olde\
r"?a+(n?.rows.length??0):a-Bt)),i({key:x.key,towards:w}))},{rows:D}=n??Fa,S=t?m:ge.value[e.name],j=dt(e),te={columns:e.columns.map(w=>w.name),numbered:!1,label:`\
Rows of ${e.name}`,value:(w,x)=>{let H=D[w];return H?ho(e,H,x):null},mark:(w,x)=>{let H=D[w]&&pt(e,D[w]);return H?x<0?`changed ${H.isRemoved?"removed":""}`:H.changes.
has(x)?"edited":"":""},link:(w,x)=>{let H=e.columns[x]?.name??"",En=e.foreignKeys.find(yo=>yo.from.length===1&&yo.from[0]===H);return En&&ye(En.table,`${En.to[0]??
"rowid"} = ${Ye(D[w]?.cells[x]??null)}`)},selected:g,open:(w,x)=>{!(!_||e.columns[x]?.generated||D[w]?.cells[x]instanceof Uint8Array)&&D[w]&&p({row:w,column:x,text:ee(
ho(e,D[w],x))})},clear:(w,x)=>_&&D[w]&&po(e,D[w],x,null)},jt=w=>{let x=c&&D[c.row];x&&w!==null&&po(e,x,c.column,Ha(e,c.column,w,x.cells[c.column]??null)),p(null),
b.current?.box.focus()},ne=D[h],we=a+D.length-1;return r("div",{class:"table",children:[r(Va,{table:e,filter:t,inserted:L}),r("form",{class:"where",onSubmit:w=>(w.
preventDefault(),location.hash=ye(e.name,new FormData(w.currentTarget).get("filter"))),children:[r("code",{children:"WHERE"}),r("input",{class:"mono",name:"filt\
er","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name} = \u2026`,"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),
u&&r("p",{class:"error",role:"alert",children:u}),n&&D.length===0&&!u?r("p",{class:"result-body empty",children:t?"No row is like this.":"No rows yet."}):n?r(hn,
{of:n,rows:D.length,version:be.value,options:te,grid:w=>b.current=w}):r("p",{class:"result-body empty soft late",children:u?"":"Reading\u2026"}),c&&b.current&&r(
Ka,{grid:b.current,editing:c,done:jt}),r("div",{class:"foot",children:[r("span",{role:"status",children:D.length>0&&`${T(a)}\u2013${T(we)}${typeof S=="number"?`\
 of ${T(S)}`:""}${j.length?`, by ${j.join(", ")}, last first`:""}`}),r("span",{class:"grow"}),_&&ne&&r("button",{onClick:()=>hs(e,ne),children:[pt(e,ne)?.isRemoved?
"Keep":"Delete"," row ",ne.key.map(ee).join(", ").slice(0,40)]}),r("button",{disabled:!n?.hasNewer,onClick:()=>R("newer"),children:"\u2039 Newer"}),r("button",{
disabled:!n?.hasOlder,onClick:()=>R("older"),children:"Older \u203A"})]}),r(Wa,{table:e,after:L})]})}var Ga="200ms";async function Qa({tables:e}){for(let t of e){if(I.value?.tables!==e||document.hidden||P.value)return;t.type==="table"&&(ge.value={...ge.value,[t.
name]:await ft(t,"",Ga)})}}function za({table:e}){let t=ge.value[e.name];if(t===void 0)return null;if(t!==null)return r("span",{children:T(t)});let n=async()=>{
ge.value={...ge.value,[e.name]:await ft(e)}};return r("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function Ja({tables:e,
chosen:t}){let[n,o]=v(""),s=e.filter(u=>u.name.toLowerCase().includes(n.toLowerCase())),i=new Set([...be.value.values()].map(u=>u.table.name)),a=u=>r("li",{children:[
r("a",{href:ye(u.name),"aria-current":u===t?"true":void 0,class:i.has(u.name)?"edited":"",title:u.name,children:u.name}),r(za,{table:u})]}),l=s.filter(u=>u.type===
"view");return r("nav",{class:"list","aria-label":"Tables",children:[r("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:u=>o(u.currentTarget.value),onKeyDown:u=>u.key==="Enter"&&s[0]&&(location.hash=ye(s[0].name))}),r("ul",{children:s.filter(u=>u.type!=="vie\
w").map(a)}),l.length>0&&r("h2",{children:"Views"}),r("ul",{children:l.map(a)})]})}var Ya=`CREATE TABLE pet (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function $s({rest:e}){O(()=>{se().then(()=>I.value&&Qa(I.value))},[]);let[t="",n=""]=e,o=I.value;if(!o)return r("section",{class:"page empty soft late",children:un.
value||"Reading\u2026"});if(o.tables.length===0)return r("section",{class:"page empty",children:["No tables yet. ",N("execute")&&r("button",{class:"link",onClick:()=>yn(
Ya),children:"Create one"})]});let s=o.tables.find(i=>i.name===t)??(t?void 0:o.tables[0]);return r("section",{class:"page data",children:[r(Ja,{tables:o.tables,
chosen:s}),s?r(ks,{table:s,filter:n},`${s.name}/${n}`):r("p",{class:"empty",children:["There is no table ",t,"."]}),s&&r(ys,{table:s},s.name)]})}var ie=y("");function bo(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var Sn=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function Xa(){let e=I.value?.tables??[],t=U.value.filter(n=>n.id!==C.value&&n.api_addr);
return[Sn("Cluster","C"),Sn("Query","Q"),Sn("Data","D"),Sn("Backup","B"),...e.map(({name:n,type:o})=>({name:n,kind:o,go:()=>location.hash=`data/${encodeURIComponent(
n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(Te(n))})),...N("snapshot")?[{name:"Compare replicas\u2026",kind:"action",go:cn},{name:`Snapsh\
ot ${C.value}\u2026`,kind:"action",go:dn}]:[],{name:"Light or dark",kind:"action",go:bo},{name:"Keys",kind:"action",keys:"?",go:()=>ie.value="keys"}]}function Ss(){
return ie.value==="find"?r(Za,{}):null}function Za(){let[e,t]=v(""),[n,o]=v(0),s=Xa().filter(({name:l})=>l.toLowerCase().includes(e.toLowerCase())).slice(0,9),i=l=>{
ie.value="",l?.go()},a=l=>{let u={ArrowDown:1,ArrowUp:-1}[l.key];u&&(l.preventDefault(),o((n+u+s.length)%Math.max(1,s.length))),l.key==="Enter"&&i(s[n])};return r(
Ae,{label:"Go to",class:"finder",onClose:()=>ie.value="",children:[r("input",{class:"find-field",placeholder:"A page, table, node or action","aria-label":"Go to",
role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":s[n]?`found-${n}`:void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.
value),o(0)},onKeyDown:a}),r("ul",{class:"found",id:"found",role:"listbox","aria-label":"Found",children:s.map((l,u)=>r("li",{id:`found-${u}`,role:"option","ari\
a-selected":u===n,onClick:()=>i(l),children:[l.name,r("span",{children:l.kind}),l.keys&&r("kbd",{children:l.keys})]}))})]})}var el=[["G then C, Q, D, B","Cluste\
r, Query, Data, Backup"],["Ctrl K","go to a page, table, node or action"],["/","the page's search or filter"],["Ctrl \u21B5","run the statement, or write the ed\
its"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty editor","the last text; again, the one before"],["arrows, Home, End","move in a table"],[
"\u21B5","edit a cell, or show all of it"],["Del","set a cell to NULL"],["Ctrl C","copy a cell"],["Esc","close, or leave the table"]];function Es(){return ie.value!==
"keys"?null:r(Ae,{label:"Keys",onClose:()=>ie.value="",children:[r("h2",{children:"Keys"}),r("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),r("dl",{class:"\
keys",children:el.map(([e,t])=>r("div",{children:[r("dt",{children:r("kbd",{children:e})}),r("dd",{children:t})]}))}),r("form",{onSubmit:e=>(e.preventDefault(),
ie.value=""),children:r("button",{class:"plain",autofocus:!0,children:"Close"})})]})}var tl={c:"cluster",q:"query",d:"data",b:"backup"},nl=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input, textarea, select")||t.isContentEditable)};
function Ts(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),ie.value=ie.value==="find"?"":"fi\
nd";return}if(nl(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=tl[t.key];if(e==="g"&&n)location.hash=n;else if(t.key===
"?")ie.value="keys";else if(t.key==="/"){let o=document.querySelector("main [data-search]");o&&t.preventDefault(),o?.focus()}e=t.key})}var vo={cluster:jr,query:ds,data:$s,backup:Mr},Cs=y(location.hash.slice(1));addEventListener("hashchange",()=>Cs.value=location.hash.slice(1));function ol(){let[
e="",...t]=Cs.value.split("/");return{name:e in vo?e:"cluster",rest:t.map(decodeURIComponent)}}function rl(){let e=P.value?"no answer":M.value&&!X.value?"no lea\
der":"",t=U.value.find(s=>s.id===C.value)?.voter===!1,n=e||(fe.value?"leader":t?"read replica":"follower"),o=()=>[...U.value.filter(s=>s.id!==C.value&&s.api_addr).
map(s=>({name:`Console of ${s.id}`,href:Te(s,location.hash)})),{name:`Release ${M.value?.build.version.replace(/^v/,"")}`,href:"/licenses"},...Ne.value.user?[{name:`\
You are ${Ne.value.user}`,run:()=>{}}]:[]];return C.value?r(Ee,{label:`This console is served by ${C.value}, ${n}. Open another node's console`,class:`here ${e?
"bad":fe.value?"leads":""}`,actions:o,children:[r("b",{children:C.value})," ",r("i",{children:n})]}):null}function sl({name:e}){return r("header",{class:"top",children:[
r("a",{class:"brand",href:"#cluster","aria-label":"Quorlite, to the cluster",children:[r("svg",{viewBox:"0 0 18 18","aria-hidden":"true",children:[r("path",{class:"\
lead",d:"M3 4.5h11"}),r("path",{d:"M6 9h8M1 13.5h13"}),r("path",{d:"M15.5 1v16"})]}),r("span",{children:"Quorlite"})]}),r("nav",{class:"pages","aria-label":"Pag\
es",children:Object.keys(vo).map(t=>r("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,children:t.replace(/^./,n=>n.toUpperCase())}))}),r(rl,{}),r("button",
{class:"find",onClick:()=>ie.value="find",children:["Go to\u2026 ",r("kbd",{children:"Ctrl K"})]}),r("button",{class:"icon","aria-label":"Light or dark",onClick:bo,
children:r("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[r("circle",{cx:"8",cy:"8",r:"6.2"}),r("path",{class:"fill",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}
function il({name:e}){let t=pn();return e==="cluster"||t.level!=="broken"?null:r("p",{class:"trouble",role:"status",children:[r("b",{children:t.title})," ",t.text,
t.elsewhere&&r(eo,{})]})}function al(){let{name:e,rest:t}=ol(),n=vo[e];return r(k,{children:[r("a",{class:"skip",href:"#main",onClick:o=>(o.preventDefault(),document.
querySelector("main")?.focus()),children:"Skip to content"}),r(sl,{name:e}),r(il,{name:e}),r("main",{id:"main",tabIndex:-1,children:r(n,{rest:t})}),r("p",{class:"\
notice",role:"status",hidden:!Ct.value,children:Ct.value}),r(wr,{}),r(Ss,{}),r(Es,{}),r(Dr,{})]})}ke(()=>{let e=pn(),t=e.level?e.title.replace(/[:.].*/,""):X.value?
`${X.value} leads`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});Ts();dr();var _o=document.createElement("div");_o.id="app";document.body.append(_o);Oo(
r(al,{}),_o);
