var $,Kr,Vn,Oe,Kn,rn,jr,tn,Vr,Wn,jn,sa,St=Symbol.for("pv"),on={},sn=[],aa=/^m(i|n|o|s|text|space)$/,Wr=Array.isArray,Gn=sn.slice,We=Object.assign;function Ve(e){
e&&e.parentNode&&e.remove()}function Gr(e,t,n){var o,a,s,i={},l=arguments.length;for(s in t)s=="key"?o=t[s]:s=="ref"&&typeof e!="function"?a=t[s]:i[s]=t[s];return l>
2&&(i.children=l>3?Gn.call(arguments,2):n),xt(e,i,o,a,null)}function xt(e,t,n,o,a){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:St,__v:a||++Kr,__i:-1,__u:0};return!a&&$.vnode&&$.
vnode(s),s}function w(e){return e.children}function it(e,t){this.props=e,this.context=t,this.__g=0}function Ge(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&Ge(e.__,e.__i+1)}function Hr(e){(8&e.__g||(e.__g|=8,Oe.push(e),rn++))&&Kn==
$.debounceRendering||((Kn=$.debounceRendering)||queueMicrotask)(zr)}function zr(){try{for(var e,t,n,o,a,s,i,l=1;Oe.length;)if($.__k&&$.__k(),Oe.length>l&&Oe.sort(
jr),e=Oe.shift(),l=Oe.length,e&&8&e.__g&&(a=e.__P)&&(o=(t=e.__v).__e,s=[],i=[],(n=We({constructor:St},t)).__v=t.__v+1,$.vnode&&$.vnode(n),zn(a,n,t,e.__n,a.namespaceURI,
32&t.__u?[o]:null,s,o||Ge(t),32&t.__u,i),n.__v=t.__v,n.__.__k[n.__i]=n,Xr(s,n,i),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(rn=Oe.length)&&(Kn||queueMicrotask)(zr)}}function Jr(e,t,n,o,a,s,i,l,c,p,u){var m,f,d,g,h,b,_,T=o.__k||sn;for(Wr(
t)||(t=[t]),c=ia(n,t,T,c,b=t.length),m=0;m<b;m++)(d=n.__k[m])!=null&&(f=~d.__i&&T[d.__i]||on,d.__i=m,_=zn(e,d,f,a,s,i,l,c,p,u),g=d.__e,(f.ref!=d.ref||8&f.__u)&&
(f.ref&&Jn(f.ref,null,d,f),d.ref&&u.push(d.ref,d.__c||g,d)),h=h||g,!(4&d.__u)||d.__v&&c&&c==f.__e&&typeof d.type=="function"?typeof d.type=="function"&&_!==void 0?
c=_:g&&(c=g.nextSibling):c=Qr(d,c,e,!f.__v),f.__&&(f.__=f.__e=null),d.__u&=-21);return n.__e=h,c}function ia(e,t,n,o,a){var s,i,l,c,p,u,m,f,d,g=n.length,h=g,b=0,
_=0,T=e.__k=Array(a);for(s=0;s<a;s++)(i=t[s])!=null&&typeof i!="boolean"&&typeof i!="function"?(typeof i!="object"||i.constructor===String?i=T[s]=xt(null,i):Wr(
i)?i=T[s]=xt(w,{children:i}):i.constructor===St&&i.__b?i=T[s]=xt(i.type,i.props,i.key,i.ref,i.__v):T[s]=i,c=s+b,i.__=e,i.__b=e.__b+1,l=null,~(p=i.__i=la(i,n,c,h))&&
(h--,(l=n[p])&&(l.__u|=2)),l&&l.__v?(i.__u|=16,p==c-1?b--:p==c+1?b++:p!=c&&(p>c?b--:b++,_=1)):(~p||(a>g?b--:a<g&&b++),typeof i.type!="function"&&(i.__u|=4))):T[s]=
null;if(_){for(u=[],m=[],s=0;s<a;s++)if((i=T[s])&&16&i.__u){for(b=0,f=u.length;b<f;)u[d=b+f>>1]<i.__i?b=d+1:f=d;u[b]=i.__i,m[s]=b+1}for(b=u.length;s--;)m[s]&&(m[s]==
b?b--:T[s].__u|=4)}if(h)for(s=0;s<g;s++)!(l=n[s])||2&l.__u||(l.__e==o&&(o=Ge(l)),Qn(l,l));return o}function Qr(e,t,n,o){var a,s,i,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(a=e.__k)for(s=0;s<a.length;s++)(i=a[s])&&(i.__=e,t=Qr(i,t,n,!1));return t}for(t&&!t.parentNode&&(t=Ge(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!o&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function la(e,t,n,o){var a,s=e.key,i=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&s==null||c&&s==l.key&&i==l.type)return n;if(o>(c?1:0)){for(a=n-1;a>=0;a--)if((l=
t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a;for(a=n+1;a<t.length;a++)if((l=t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a}return-1}function Fr(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function en(e,t,n,o,a){var s,i;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||Fr(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Fr(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(i=jn[t]||(jn[t]=ca(t)),(e.__a||(e.__a={}))[t]=Wn,s=t!=(t=t.replace(Vr,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,i,s):e.removeEventListener(t,i,s));else{if(a=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function ca(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[tn]==null)t[tn]=Wn++;else if(t[tn]<this.__a[e])return;return n($.event?$.event(t):t)}}}function zn(e,t,n,o,a,s,i,l,c,p){var u,m,
f,d,g,h,b,_,T,O,L,B,E,K,ne,Xt,re,Ee,x=t.type;if(t.constructor!==St)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,m=s=[],u.nodeType==8?l=nn(u,s):s.push(
u),l=s[0]||l),(u=$.__b)&&u(t);e:if(typeof x=="function"){f=i.length;try{if(_=t.props,T=(u=x.prototype)&&u.render,O=(u=x.contextType)&&o[u.__c],L=u?O?O.props.value:
u.__:o,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(T?t.__c=d=new x(_,L):(t.__c=d=new it(_,L),d.constructor=x,d.render=da),O&&O.sub(d),d.state||(d.state={}),d.__n=o,
d.__g|=8,d.__h=[],d.__k=[]),T&&(d.__s||(d.__s=d.state),x.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=We({},d.__s)),We(d.__s,x.getDerivedStateFromProps(_,d.
__s)))),g=d.props,h=d.state,d.__v=t,n.__c){if(_!==g&&T&&!x.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(_,L),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(_,d.__s,L)===!1){t.__v!=n.__v&&(d.props=_,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(k){k&&(k.__=t)}),sn.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&i.push(d),l=Ge(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
_,d.__s,L),T&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(g,h,b)})}else T&&!x.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
T&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=L,d.props=_,d.__P=e,d.__g&=-5,B=$.__r,E=T?1:25;do d.__g&=-9,B&&B(t),u=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--E);T&&(sn.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(o=We({},o,d.getChildContext())),T&&n.__c&&d.getSnapshotBeforeUpdate&&
(b=d.getSnapshotBeforeUpdate(g,h)),K=u&&u.type===w&&u.key==null?u.props.children:u,_.__P&&(u=l,a=(e=_.__P).namespaceURI,c=s=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(k){k&&Qn(k,k)}),n.__k=null),l=n.__k&&Ge(n,0)),l=Jr(e,K,t,n,o,a,s,i,l,c,p),_.__P&&(t.__e=null,l=u),t.__u&=-161,m&&m.some(Ve),d.__h.length&&i.push(d),
1&d.__g&&(d.__g&=-4)}catch(k){if(i.length=f,t.__v=null,c||s)if(k&&k.then){if(t.__u|=128|c,s){for(~(re=s.indexOf(l||void 0))||(re=s.length);(Ee=s[re-1])&&Ee.nodeType==
8;)re--;for(;re<s.length;re++)if(Ee=s[re])if(s[re]=null,ne){if(Ee==Xt)break}else{if(Ee.nodeType!=8)break;Ee.data.startsWith("$s")&&(Xt=nn(ne=Ee))}}if(!ne){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;ne=l}(u=nn(ne=t.__c.__z||(t.__c.__z=ne)))?(t.__e=ne,l=u):t.__e=l,l=l&&l.nextSibling}else s&&s.some(Ve);else t.__e=
n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(F){F&&(F.__=t)}),k&&k.then||Yr(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),$.__e(k,t,n)}}else l=t.__e=ua(n.__e,
t,n,o,a,s,i,c,p,e);return(u=$.diffed)&&u(t),l}function nn(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.
data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function Yr(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Yr))}function Xr(e,t,n){
for(var o=0;o<n.length;)Jn(n[o++],n[o++],n[o++]);$.__c&&$.__c(t,e),e.some(function(a){try{e=a.__h,a.__h=[],e.some(function(s){s.call(a)})}catch(s){$.__e(s,a.__v)}})}
function ua(e,t,n,o,a,s,i,l,c,p){var u,m,f,d,g,h,b,_,T=n.props||on,O=t.props,L=t.type;if(L=="svg"?a="http://www.w3.org/2000/svg":L=="math"?a="http://www.w3.org/\
1998/Math/MathML":a||(a="http://www.w3.org/1999/xhtml"),s){for(u=0;u<s.length;u++)if((g=s[u])&&(L?g.localName==L:g.nodeType==3)){e=g,s[u]=null;break}}if(!e){if(_=
p.ownerDocument||document,!L)return _.createTextNode(O);e=_.createElementNS(a,L,O.is?O:p),l&&($.__m&&$.__m(t,s),l=!1),s=null}if(L){if(p=L=="template"&&e.content||
e,s=L=="textarea"&&O.defaultValue!=null?null:s&&Gn.call(p.childNodes),!l&&s)for(T={},u=0;u<e.attributes.length;u++)T[(g=e.attributes[u]).name]=g.value;for(u in T)
g=T[u],u=="dangerouslySetInnerHTML"?f=g:u=="children"||u in O||u=="value"&&"defaultValue"in O||u=="checked"&&"defaultChecked"in O||en(e,u,null,g,a);for(u in O)g=
O[u],u=="children"?d=g:u=="dangerouslySetInnerHTML"?m=g:u=="value"?h=g:u=="checked"?b=g:l&&typeof g!="function"||T[u]===g||en(e,u,g,T[u],a);m?(l||f&&(m.__html==
f.__html||m.__html==e.innerHTML)||(e.innerHTML=m.__html),t.__k=[]):(f&&(e.textContent=""),(L=="foreignObject"||a=="http://www.w3.org/1998/Math/MathML"&&aa.test(
L))&&(a="http://www.w3.org/1999/xhtml"),Jr(p,d,t,n,o,a,s,i,s?s[0]:n.__k&&Ge(n,0),l,c),s&&s.some(Ve)),l&&L!="textarea"||(u="value",L=="progress"&&h==null?e.removeAttribute(
u):h==null||h===e[u]&&(L!="progress"||h)||en(e,u,h,T[u],a),u="checked",b!=null&&b!=e[u]&&en(e,u,b,T[u],a))}else T===O||l&&e.data==O||(e.data=O);return e}function Jn(e,t,n,o){
try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(a){$.__e(a,n)}}function Qn(e,t,n){
var o,a,s,i;if($.unmount&&$.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||Jn(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(l){
$.__e(l,t)}o.__P=o.__n=null}if(o=e.__k)for(i=0;i<o.length;i++)o[i]&&Qn(o[i],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(a=nn(o,s=[]))&&
(o==e.__e&&s.some(Ve),Ve(a),Ve(o)),Ve(e.__e)),e.__e=e.__c=e.__=null}function da(e,t,n){return this.constructor(e,n)}function Zr(e,t){var n,o,a,s;$.__&&$.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=xt(w,{children:[e]}),a=[],s=[],zn(t,t.__k,o||on,on,t.namespaceURI,o?null:t.firstChild?Gn.
call(t.childNodes):null,a,o?o.__e:t.firstChild,n,s),Xr(a,t.__k,s),t.__k.props.children=null}$={__e:function(e,t,n,o){for(var a,s,i;t=t.__;)if((a=t.__c)&&(t=a.__v)&&!(1&a.__g)){a.__g|=4;try{if((i=(s=a.constructor)&&s.getDerivedStateFromError)&&a.setState(
s.getDerivedStateFromError(e)),a.componentDidCatch&&(a.componentDidCatch(e,o||{}),i=1),i&&8&a.__g)return void(a.__g|=2)}catch(l){e=l}}throw rn=0,e}},Kr=0,Vn=function(e){
return e!=null&&e.constructor===St},it.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=We({},this.state)),typeof e=="function"&&(e=
e(We({},n),this.props)),e&&(We(n,e),this.__v&&(t&&this.__k.push(t),Hr(this)))},it.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Hr(
this))},it.prototype.render=w,Oe=[],rn=0,jr=function(e,t){return e.__v.__b-t.__v.__b},tn=Symbol(),Vr=/(PointerCapture)$|Capture$/i,Wn=0,jn={},sa=0;var io,oe,eo,Yn=Object.is,Tt=0,lo=[],an=[],W=$,to=W.__r,no=W.diffed,ro=W.__c,oo=W.unmount;function ln(e){var t=io++;W.__h&&W.__h(oe,t,Tt||e),Tt=0;var n=oe.__H||
(oe.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function v(e){return Tt=1,pa(uo,e)}function pa(e,t,n){var o,a=ln(2);return a.t=e,a.__c||(a.__=[n?n(t):uo(void 0,
t),function(s){var i=(a.__N||a.__)[0],l=a.t(i,s);Yn(i,l)||(a.__N=[l,a.__[1]],a.__c.setState({}))}],a.__c=oe,oe.__f||(oe.__f=!0,oe.shouldComponentUpdate=(o=oe.shouldComponentUpdate,
function(s,i,l){var c=this.__H;if(!c)return!0;var p=!1,u=this.props!=s;if(c.__.some(function(f){f.__N&&(p=!0,Yn(f.__[0],f.__N[0])||(u=!0))}),o){var m=o.call(this,
s,i,l);return p?m||u:m}return!p||u}))),a.__}function N(e,t){var n=ln(3);!W.__s&&Zn(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,oe.__H.__h.push(n))}function ce(e,t){var n=ln(
4);!W.__s&&Zn(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,oe.__h.push(n))}function A(e){return Tt=5,Ce(function(){return{current:e}},[])}function Ce(e,t){var n=ln(7);return Zn(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function cn(e,t){return Tt=8,Ce(function(){return e},t)}function co(e){for(var t,n=[],o=function(){try{kt(t)}catch(a){e?W.__e(a,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw a},n.push(t))}};t=an.shift();)o();an=n}function fa(){
var e;do for(co(1);e=lo.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(kt),t.__h.some(Xn),t.__h=[]}catch(n){t.__h=[],W.__e(n,e.__v)}}while(an.length)}W.__k=co,
W.__r=function(e){to&&to(e);var t=e.__c,n=t.__H;n&&(oe==t?t.__h=[]:(n.__h.some(kt),n.__h.some(Xn)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=
void 0})),oe=t,io=0},W.diffed=function(e){no&&no(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&ao(lo.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),oe=null},
W.__c=function(e,t){t.some(function(n){try{n.__h.some(kt),n.__h=n.__h.filter(function(o){return!o.__||Xn(o)})}catch(o){n.__h=[function(){throw o}]}}),ro&&ro(e,t)},
W.unmount=function(e){oo&&oo(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(a){try{if(a.__P&&a.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}a.__P=n,ao(an.push(a))}else kt(a)}catch(s){t=s}}),o.__H=void 0,t&&W.__e(t,o.__v))};var so=typeof requestAnimationFrame=="function";function ma(e){
var t=function(){clearTimeout(n),so&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=so&&requestAnimationFrame(t)}function ao(e){e!=1&&eo==W.requestAnimationFrame||
((eo=W.requestAnimationFrame)||ma)(fa)}function kt(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function Xn(e){e.__c=e.__()}function Zn(e,t){return!e||
e.length!=t.length||t.some(function(n,o){return!Yn(n,e[o])})}function uo(e,t){return typeof t=="function"?t(e):t}var ha=Symbol.for("preact-signals");function fn(){if($e>1)$e--;else{var e,t=!1;for((function(){var a=dn;for(dn=void 0;a!==void 0;){var s=a.S;if(s.v===a.v)for(var i=s.
t;i!==void 0;i=i.x)i.i===a.i&&(i.i=s.i);a=a.o}})();Ct!==void 0;){var n=Ct;for(Ct=void 0,un++;n!==void 0;){var o=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&fo(n))try{n.
c()}catch(a){t||(e=a,t=!0)}n=o}}if(un=0,$e--,t)throw e}}function tr(e){if($e>0)return e();er=++ga,$e++;try{return e()}finally{fn()}}var Et,D=void 0;function ze(e){
var t=D,n=Et;D=void 0,Et=void 0;try{return e()}finally{D=t,Et=n}}var Ct=void 0,$e=0,un=0,ga=0,er=0,dn=void 0,pn=0;function po(e){if(D!==void 0){var t=e.n;if(t===
void 0||t.t!==D)return t={i:0,S:e,p:D.s,n:void 0,t:D,e:void 0,x:void 0,r:t},D.s!==void 0&&(D.s.n=t),D.s=t,e.n=t,32&D.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=D.s,t.n=void 0,D.s.n=t,D.s=t),t}}function j(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}j.prototype.brand=ha;j.prototype.h=function(){return!0};j.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:ze(function(){var o;(o=t.W)==null||o.call(t)}))};j.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
o=e.x;n!==void 0&&(n.x=o,e.e=void 0),o!==void 0&&(o.e=n,e.x=void 0),e===this.t&&(this.t=o,o===void 0&&ze(function(){var a;(a=t.Z)==null||a.call(t)}))}};j.prototype.
subscribe=function(e){var t=this;return Re(function(){var n=t.value;ze(function(){return e(n)})},{name:"sub"})};j.prototype.valueOf=function(){return this.value};
j.prototype.toString=function(){return this.value+""};j.prototype.toJSON=function(){return this.value};j.prototype.peek=function(){var e=this;return ze(function(){
return e.value})};Object.defineProperty(j.prototype,"value",{get:function(){var e=po(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(un>100)throw new Error("Cycle detected");(function(n){$e!==0&&un===0&&n.l!==er&&(n.l=er,dn={S:n,v:n.v,i:n.i,o:dn})})(this),this.v=e,this.i++,pn++,$e++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{fn()}}}});function y(e,t){return new j(e,t)}function fo(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function mo(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function ho(e){
for(var t=e.s,n=void 0;t!==void 0;){var o=t.p;t.i===-1?(t.S.U(t),o!==void 0&&(o.n=t.n),t.n!==void 0&&(t.n.p=o)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=o}e.s=
n}function Je(e,t){j.call(this,void 0,t),this.x=e,this.s=void 0,this.g=pn-1,this.f=4}Je.prototype=new j;Je.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===pn))return!0;if(this.g=pn,this.f|=1,this.i>0&&!fo(this))return this.f&=-2,!0;var e=D;try{mo(this),D=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return D=e,ho(this),this.f&=-2,!0};Je.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}j.prototype.S.call(this,e)};Je.prototype.U=function(e){if(this.t!==void 0&&(j.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};Je.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(Je.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=po(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function we(e,t){return new Je(e,t)}function go(e){var t=e.j;if(e.j=void 0,typeof t=="function"){$e++;var n=D;
D=void 0;try{t()}catch(o){throw e.f&=-2,e.f|=8,nr(e),o}finally{D=n,fn()}}}function nr(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,go(e)}function ba(e){
if(D!==this)throw new Error("Out-of-order effect");ho(this),D=e,this.f&=-2;try{8&this.f&&nr(this)}finally{fn()}}function lt(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,Et&&Et.push(this)}lt.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};lt.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,go(this),mo(this),$e++;var e=D;
return D=this,ba.bind(this,e)};lt.prototype.N=function(){2&this.f||(this.f|=2,this.u=Ct,Ct=this)};lt.prototype.d=function(){this.f|=8,1&this.f||nr(this)};lt.prototype.
dispose=function(){this.d()};function Re(e,t){var n=new lt(e,t);try{n.c()}catch(a){throw n.d(),a}var o=n.d.bind(n);return o[Symbol.dispose]=o,o}var bo,hn,mn,va=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var vo=[];Re(function(){bo=this.N})();function ct(e,t){$[e]=t.bind(null,$[e]||function(){})}function $t(e){if(mn){var t=mn;mn=void 0,t()}mn=e&&e.S()}function _o(e){
var t=this,n=e.data,o=ya(n);o.name="ReactiveDom",o.value=n;var a=Ce(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var p=we(function(){var d=o.
value.value;return d===0?0:d===!0?"":d||""}),u=we(function(){return!Array.isArray(p.value)&&!Vn(p.value)}),m=Re(function(){if(this.N=yo,u.value){var d=p.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),f=t.__$u.d;return t.__$u.d=function(){m(),f.call(this)},[u,p]},[]),s=a[0],i=a[1];return s.value?i.
peek():i.value}_o.displayName="ReactiveTextNode";Object.defineProperties(j.prototype,{constructor:{configurable:!0,value:Gr(w,null).constructor},type:{configurable:!0,
value:_o},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});ct("__b",function(e,t){if($t(),
hn=void 0,typeof t.type=="string"){var n,o=t.props;for(var a in o)if(a!=="children"){var s=o[a];s instanceof j&&(n||(t.__np=n={}),n[a]=s,o[a]=s.peek())}}e(t)});
ct("__r",function(e,t){if(e(t),t.type!==w){$t();var n,o=t.__c;o&&(o.__$f&=-2,(n=o.__$u)===void 0&&(o.__$u=n=(function(a,s){var i;return Re(function(){i=this},{name:s}),
i.c=a,i})((function(a){return function(){var s;va&&((s=this.y)==null||s.call(this)),a.__$f|=1,a.setState({})}})(o),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),hn=o,$t(n)}});ct("__e",function(e,t,n,o){$t(),hn=void 0,e(t,n,o)});ct("diffed",function(e,t){$t(),hn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var o=t.__np,a=t.props,s=n.U;if(s)for(var i in s){var l=s[i];l===void 0||o&&i in o||(l.d(),s[i]=void 0)}if(o){s||(s={},n.U=s);for(var c in o){var p=s[c],
u=o[c];p===void 0?(p=_a(n,c,u,a),s[c]=p):p.o(u,a)}}}e(t)});function _a(e,t,n,o){var a=t in e&&e.ownerSVGElement===void 0,s=y(n);return{o:function(i,l){s.value=i,
o=l},d:Re(function(){this.N=yo;var i=s.value.value;o[t]!==i&&(o[t]=i,a?e[t]=i:i!=null&&(i!==!1||t[4]==="-")?e.setAttribute(t,i):e.removeAttribute(t))})}}ct("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var o=n.U;if(o){n.U=void 0;for(var a in o){var s=o[a];s&&s.d()}}}var i=t.__np;if(i){var l=t.props;
for(var c in i)l[c]=i[c]}t.__np=void 0}else{var p=t.__c;if(p){p.__$f|=8;var u=p.__$u;u&&(p.__$u=void 0,u.d())}}e(t)});ct("__h",function(e,t,n,o){o<3&&(t.__$f|=2),
e(t,n,o)});it.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,o=n&&n.s!==void 0;for(var a in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var s=2&this.__$f;if(!(o||s||4&this.__$f)||1&this.__$f)return!0}else if(!(o||4&this.__$f)||3&this.__$f)return!0;for(var i in e)if(i!==
"__source"&&e[i]!==this.props[i])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function ya(e,t){return Ce(function(){return y(e,t)},[])}var wa=function(e){queueMicrotask(function(){queueMicrotask(e)})};function xa(){tr(function(){for(var e;e=vo.shift();)bo.call(e)})}function yo(){vo.push(this)===1&&($.requestAnimationFrame||wa)(xa)}var De=y(null),G=class extends Error{constructor(n,o){super(o);this.status=n}status},xe=class extends Error{},Sa={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."},ue=e=>new URL(`..${e}`,location.href).href;function rr(){let e=De.value;if(!e)return{};
let t=new TextEncoder().encode(`${e.name}:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}async function te(e,t={}){let n;try{n=
await fetch(ue(e),{...t,headers:{"x-quorlite-console":"1",...rr(),...t.headers},credentials:De.value?"omit":"same-origin",cache:"no-store"})}catch(a){throw t.signal?.
aborted?a:new xe("The node is unreachable.")}if(n.ok)return n;if([502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-version"))throw new xe(`The node is \
unreachable. A gateway returned HTTP ${n.status}.`);let o=(await n.text().catch(()=>"")).trim();throw new G(n.status,o||Sa[n.status]||`The node returned HTTP ${n.
status}.`)}async function z(e,t){return(await te(e,t)).json()}async function*gn(e){let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){
let{value:o="",done:a}=await t.read(),s=(n+o).split(`
`);if(n=a?"":s.pop()??"",yield*s.filter(i=>i!==""),a)return}}function bn(e,t={}){let n=a=>`'${a.replaceAll("'","'\\''")}'`,o=["curl"];return t.method&&o.push("-\
X",t.method),t.type&&o.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&o.push("--data-binary",n(t.body)),[...o,n(ue(e))].join(" ")}function wo(e){let t=new Map;for(let n of e.split(`
`)){let o=n.lastIndexOf(" ");o>0&&!n.startsWith("#")&&t.set(n.slice(0,o),Number(n.slice(o+1)))}return t}function*vn(e,t){for(let[n,o]of e)n===t?yield["",o]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),o])}var or=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function xo(e,t,n,o,a){let s=[];for(let[
p,u]of vn(n,`${o}_bucket`)){if(!p.includes(a))continue;let m=or(p,"le"),f=u-(t.get(`${o}_bucket{${p}}`)??0);s.push([m==="+Inf"?1/0:Number(m),f])}s.sort((p,u)=>p[0]-
u[0]);let i=s.at(-1)?.[1]??0;if(i<=0)return NaN;let[l,c]=[0,0];for(let[p,u]of s){if(u>=i*e)return p===1/0?l:l+(p-l)*(i*e-c)/Math.max(1,u-c);[l,c]=[p,u]}return l}async function So(){let{step_s:e,samples:t}=await z("/quorlite/history"),n=Date.now()/1e3;return t.map((o,a)=>new Map(Object.entries(o)).set("at",n-(t.length-1-
a)*e))}var ut=3,he=300,ka=5,ko=(e,t)=>[...vn(e,t)].reduce((n,[,o])=>n+o,0);function sr(e){let t=e.at(-1),n=e.at(-2),o=e.at(-1-ka)??e[0],a={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return a;let s=d=>d?.get("at")??0,[i,l]=n&&s(t)-s(n)<ut/2?[n,e.at(-3)]:[t,n],c=d=>{let g=l?ko(i,d)-ko(l,d):
NaN;return g<0?NaN:g/(s(i)-s(l))},p=d=>o&&o!==t?xo(d,o,t,"quorlite_request_duration_seconds",'operation="execute"')*1e3:NaN,u=t.get("quorlite_raft_is_leader")===
1,m=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),f=[...vn(t,"quorlite_raft_follower_lag_entries")].filter(([,d])=>!Number.
isNaN(d));return{writes:c("quorlite_applied_entries_total"),reads:c("quorlite_reads_total"),p50:u?p(.5):NaN,p99:u?p(.99):NaN,lag:u?Object.fromEntries(f.map(([d,
g])=>[or(d,"follower"),g])):{"":m},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.
get("process_resident_memory_bytes")??NaN}}var Ta=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],[
"reply","response"]];function To(e,t){let n="quorlite_write_stage_duration_seconds";return Ta.flatMap(([o,a])=>{let s=`{stage="${o}"}`,i=p=>(t.get(`${n}_${p}${s}`)??
0)-(e.get(`${n}_${p}${s}`)??0),[l,c]=[i("sum"),i("count")];return c>0?[{name:a,ms:l/c*1e3}]:[]})}var P=y(null),I=y([]),ir=y([]),Ye=y(null),lr=y(null),Qe=y([]),Pe=y({user:null,permissions:["all"]}),Ie=y(!1),M=y(null),Rt=new Map,ar=new Map,R=we(()=>P.value?.store.
node_id??""),J=we(()=>I.value.find(e=>e.leader&&e.reachable)?.id??P.value?.store.leader?.node_id??""),ge=we(()=>R.value!==""&&J.value===R.value),Xe=we(()=>P.value!==
null&&J.value===""&&M.value===null),C=e=>Pe.value.permissions.some(t=>t==="all"||t===e),Ea=2e3,Ca=5e3,Pt=we(()=>Math.max(P.value?.store.raft?.commit_index??0,...I.
value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function Lt(e){if(e.leader&&e.reachable)return 0;let t=Ye.value?.get(`quorlite_raft_follower_lag_ent\
ries{follower="${e.id}"}`),n=e.applied_index&&Pt.value-e.applied_index;return e.quarantine||Number.isNaN(t)?n:t??n}function $a(e){let t=Date.now();for(let n of e){
let o=n.reachable?n.quarantine?"quarantine":"":"unreachable";o?Rt.get(n.id)?.kind!==o&&Rt.set(n.id,{kind:o,since:t}):Rt.delete(n.id)}I.value=e;for(let n of e){let o=Lt(
n),a=(ar.get(n.id)??[]).filter(({at:s})=>t-s<3e4);o!==void 0&&ar.set(n.id,[...a,{at:t,behind:o}])}}function _n(e){let t=ar.get(e)??[],[n,o]=[t[0],t.at(-1)];if(!n||
!o||o.behind<=100||o.at-n.at<4e3)return;let a=(n.behind-o.behind)*1e3/(o.at-n.at);return a>0?o.behind/a:void 0}async function $o(){let[e,t,n]=await Promise.all(
[z("/nodes?nonvoters&ver=2&timeout=2s").catch(o=>{if(o instanceof G&&o.status===503)return{nodes:[]};throw o}),z("/status"),z("/quorlite/problems?timeout=2s")]);
ir.value=n.problems,P.value=t,$a(e.nodes)}var dt=[],Ra='quorlite_write_stage_duration_seconds_count{stage="apply"}',Pa=60/ut+1;async function La(){let e=wo(await(await te(
"/metrics")).text());e.set("at",Date.now()/1e3),Ye.value=e,Qe.value=[...Qe.value,Ro(e)].slice(-he),lr.value=dt.find(t=>t.has(Ra))??null}function Ro(e){return dt.
push(e),dt.length>Pa&&dt.shift(),sr(dt)}function Na(e){dt.length=0;let t=Array.from({length:Math.min(he,e)},()=>sr([]));Qe.value=[...Qe.value,...t].slice(-he)}function Eo(e,t,n=()=>{}){
let o=0,a=Date.now(),s=async()=>{let c=Math.round((Date.now()-a)/e)-1;c>0&&n(c),a=Date.now();try{await t(),M.value=null}catch(p){p instanceof xe&&(M.value??=Date.
now()),p instanceof G&&p.status===401&&(Ie.value=!0)}i()},i=()=>{clearTimeout(o),!(document.hidden||Ie.value)&&(o=setTimeout(s,M.value?Math.min(e,Ea):e))},l=()=>{
clearTimeout(o),!document.hidden&&!Ie.value&&s()};document.addEventListener("visibilitychange",l),Ie.subscribe(()=>ze(l))}var Po=()=>$o().catch(()=>{});async function Co(){
Pe.value=await z("/quorlite/me").catch(e=>(e instanceof G&&e.status===401&&(De.value=null),Pe.value)),Ie.value=!C("status")}async function Lo(){await Co(),Ie.value||
(Qe.value=(await So().catch(()=>[])).map(Ro)),Eo(Ca,$o),Eo(ut*1e3,La,Na),De.subscribe(e=>{e&&Co()})}var Ma=new Intl.NumberFormat("en-US"),S=e=>Ma.format(Math.round(e)),q=(e,t,n=`${t}s`)=>`${S(e)} ${e===1?t:n}`;function pt(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:Q(e)}function Q(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var No=["B","kB","MB","GB","TB"];function se(e){let t=0;for(;e>=1e3&&t<No.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${No[t]}`}var Mo=e=>e.replace(/^dir:(.*?)\/*, file:/,"$1/"),Nt=e=>String(e).padStart(2,"0");function Ze(e){let t=new Date(
e),n=`${Nt(t.getHours())}:${Nt(t.getMinutes())}`,o=`${t.getFullYear()}-${Nt(t.getMonth()+1)}-${Nt(t.getDate())}`;return t.toDateString()===new Date().toDateString()?
n:`${o} ${n}`}var Se=e=>`${Ze(e)}:${Nt(new Date(e).getSeconds())}`;function ft(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var Aa=Symbol.for("pv"),qa=0;function r(e,t,n,o,a,s){t||(t={});var i,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?i=t[l]:c[l]=t[l];var p={type:e,props:c,key:n,ref:i,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Aa,__v:--qa,__i:-1,__u:0};return(a||s)&&(p.__source=a,p.__self=s),$.vnode&&$.vnode(p),p}var cr="timeout=5s";function yn(e,t){let[n,o]=v({data:null,error:""}),[a,s]=v(0);return N(()=>{let i=new AbortController,l=0,c=async()=>{try{o({data:await z(`${e}\
&${cr}`,{signal:i.signal}),error:""})}catch(u){if(i.signal.aborted)return;o(({data:m})=>({data:m,error:u.message}))}p()},p=()=>{t&&!i.signal.aborted&&(l=setTimeout(
()=>document.hidden?p():c(),t))};return c(),()=>{i.abort(),clearTimeout(l)}},[e,a]),{...n,reload:()=>s(i=>i+1)}}function wn({activity:{data:e,error:t}}){let n=e?.
nodes.filter(o=>o.error)??[];return r(w,{children:[t&&r("p",{class:"error",role:"alert",children:t}),n.length>0&&r("p",{class:"warning",role:"status",title:n.map(
o=>o.error).join(`
`),children:[ft(n.map(o=>o.id))," did not respond, so this list may be incomplete."]})]})}function xn({title:e,permission:t}){return r("section",{class:"page ac\
tivity",children:r("div",{class:"headline",children:r("div",{children:[r("h1",{children:e}),r("p",{children:["This page requires the ",t," permission."]})]})})})}var Ao="Recent events",Oa=5e3;function Da({events:e}){return r("table",{class:"events","aria-label":"Events",children:[r("thead",{children:r("tr",{children:[r("\
th",{children:"Time"}),r("th",{children:"Kind"}),r("th",{children:"Event"}),r("th",{children:"Reported by"})]})}),r("tbody",{children:e.map(t=>r("tr",{children:[
r("td",{class:"soft",children:r("time",{dateTime:t.time,title:t.time,children:Se(Date.parse(t.time))})}),r("td",{class:"soft",children:t.kind}),r("td",{children:[
t.level==="warning"&&r("span",{class:"sr-only",children:"Warning: "}),r("p",{class:t.level==="warning"?"warn":"",children:t.summary}),t.detail&&r("p",{class:"so\
ft",children:t.detail})]}),r("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function Ia(){let[e,t]=v(""),n=yn("/quorlite/events?lim\
it=1000",Oa),o=n.data?.events??[],a=[...new Set(["",e,...o.map(s=>s.kind)])].sort();return r("section",{class:"page activity",children:[r("div",{class:"headline",
children:r("div",{children:[r("h1",{children:Ao}),r("p",{children:"What the nodes have observed since they started, newest first. Times are in your time zone."})]})}),
r("div",{class:"toolbar",children:r("label",{class:"pick",children:["Kind"," ",r("select",{value:e,onChange:s=>t(s.currentTarget.value),children:a.map(s=>r("opt\
ion",{value:s,children:s||"All kinds"}))})]})}),r(wn,{activity:n}),n.data?r(Da,{events:o.filter(s=>!e||s.kind===e)}):!n.error&&r("p",{class:"note delayed",children:"\
Loading\u2026"})]})}function qo(){return C("status")?r(Ia,{}):r(xn,{title:Ao,permission:"status"})}var de=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},Oo=34,Ua=92,Ba=91,Ha=93,Do=123,Fa=125,Ka=3,Io=4,ja=5,
Sn=class{constructor(t){this.onRows=t}onRows;#r=0;#a=!1;#i=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,o=0,a=s=>{let i=t.slice(n,s);this.#e?this.#n+=
i:this.#s+=i,n=s};for(let s=0;s<t.length;s++){let i=t.charCodeAt(s);if(this.#a){this.#i?this.#i=!1:i===Ua?this.#i=!0:i===Oo&&(this.#a=!1);continue}if(i===Oo)this.#a=
!0;else if(i===Ba||i===Do)this.#r++,this.#r===Ka&&i===Do&&this.#o++,this.#r===ja&&!this.#e&&(a(s),this.#l());else if(i===Ha||i===Fa){if(this.#r--,!this.#e)continue;
if(this.#r===Io)a(s+1),o=this.#n.length;else if(this.#r<Io){if(!this.#c(o))return!1;this.#n="",o=0,this.#e=!1,n=s}}}return a(t.length),!this.#e||this.#c(o)}#l(){
let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:o=[]}=t[this.#o]??{};this.#t={columns:n,types:o},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)return!0;
let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,za(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},Va=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,Wa=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function Ga(e){return Wa(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function za(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(Va,Ga):e,n=JSON.parse(`[${t}]`);for(let o of n)for(let a=0;a<
o.length;a++){let s=o[a];if(typeof s!="object"||s===null)continue;let i=s;o[a]=Array.isArray(s)?Uint8Array.from(s):"real"in i?new de(i.real):BigInt(i.integer)}return n}var Mt="stored_values&lossy_text",Bo=["weak","linearizable","strong","none"];function Uo(e){return e instanceof de?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function et(e){return`[${e.map(({sql:n,values:o=[],named:a={}})=>{let s=Object.entries(a).map(([l,c])=>`${JSON.stringify(
l)}:${Uo(c)}`),i=[...o.map(Uo),...s.length?[`{${s.join()}}`]:[]];return i.length?`[${[JSON.stringify(n),...i].join()}]`:JSON.stringify(n)}).join()}]`}var Ue=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),Ja={"content-type":"application/json"};async function Le(e,t,n,o={}){let a=await te(e,{method:"POST",body:et(t),...o,
headers:{...Ja,...o.headers}}),s=new Sn(n),i=new TextDecoder,l=a.body?.getReader(),c=u=>a.headers.get(u),p={servedBy:c("x-rqlite-served-by"),index:Number(c("x-q\
uorlite-index")??0),session:c("x-quorlite-session"),transaction:c("x-quorlite-transaction")};for(;l;){let{done:u,value:m}=await l.read();if(u)break;if(!s.push(i.
decode(m,{stream:!0})))return await l.cancel(),{results:[],...p,isTruncated:!0}}return{...s.finish(),...p,isTruncated:!1}}var At=y(!0),tt=()=>({sql:`PRAGMA fore\
ign_keys=${At.value?"ON":"OFF"}`});async function Ne(e,t,n,o){let a=await Le(e,[tt(),...t],(l,c,p)=>n(l-1,c,p),o),[s,...i]=a.results??[];return{...a,results:i,error:a.
error??s?.error}}async function nt(e,t="",n){let o=e.map(()=>[]),a=await Le(`/db/query?${Mt}&skip_statistics${t}`,e,(i,l,c)=>!!o[i]?.push(...c),n),s=a.error??a.
results.find(i=>i.error)?.error;if(s)throw new Error(s);return a.results.map((i,l)=>({columns:i.columns??[],rows:o[l]??[]}))}var H=y(null),kn=y(""),Qa=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
ble', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`SELECT m.name, c.name, c.type, c\
."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c
   WHERE m.type IN ('table', 'view') ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to" FROM sqlite_schema m JOIN pragma_foreign_key_list\
(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index\
_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
Y=e=>e==null?"":String(e);function Ya([e,t,n,o,a]){let s=new Map;for(let[i,l,c,p]of e?.rows??[]){let u={name:Y(i),type:Y(l),withoutRowid:c===1,sql:Y(p)};s.set(u.
name,{...u,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[i,l,c,p,u,m,f]of t?.rows??[]){if(f===1)continue;let d={name:Y(l),type:Y(c).toLowerCase(),notNull:p===
1,key:Number(m),generated:f!==0};s.get(Y(i))?.columns.push({...d,default:u===null?null:Y(u)})}for(let[i,l,c,p,u]of n?.rows??[]){let m=s.get(Y(i))?.foreignKeys??
[],f=m.find(d=>d.id===l)??{id:Number(l),from:[],table:Y(p),to:[]};m.includes(f)||m.push(f),f.from.push(Y(c)),u!==null&&f.to.push(Y(u))}for(let[i,l,c,p,u]of o?.rows??
[]){let m=s.get(Y(i))?.indexes??[],f=m.find(d=>d.name===l)??{name:Y(l),unique:c===1,isExplicit:p==="c",columns:[]};m.includes(f)||m.push(f),f.columns.push(u===null?
"(expression)":Y(u))}for(let[i,l,c]of a?.rows??[])s.get(Y(i))?.triggers.push({name:Y(l),sql:Y(c)});for(let i of s.values())for(let l of i.foreignKeys)l.to.length===
0&&(l.to=ur(s.get(l.table)));return{tables:[...s.values()]}}var ur=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(t=>t.name);async function ae(e="\
weak"){try{H.value=Ya(await nt(Qa,`&level=${e}`)),kn.value=""}catch(t){if(e!=="none")return ae("none");kn.value=t.message}}var Ho=e=>["CREATE","DROP","ALTER"].includes(
e);var qt=y(""),Fo=0;function X(e){qt.value=e,clearTimeout(Fo),Fo=setTimeout(()=>qt.value="",4e3)}async function V(e,t="Copied."){if(navigator.clipboard)await navigator.
clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).append(n),n.select(),document.
execCommand("copy"),n.remove()}X(t)}function Ko(e,t,n){let o=document.createElement("a");o.href=URL.createObjectURL(new Blob(e,{type:n})),o.download=t,o.click(),
setTimeout(()=>URL.revokeObjectURL(o.href),6e4)}var Z=y(null);function Be(e){let t=A(null);return ce(()=>{let n=t.current,o=document.activeElement;return n?.showModal(),()=>{n?.close(),o instanceof HTMLElement&&
o.focus()}},[]),r("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:r(
"div",{children:e.children})})}function jo(){let e=Z.value;return e&&r(Xa,{options:e},e.title)}function Xa({options:e}){let[t,n]=v({busy:!1,error:"",denied:!1,typed:""}),
o=()=>Z.value=null,a=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),Z.value===e&&o()}catch(l){let c=l instanceof G&&l.status===401;n(p=>({...p,busy:!1,
denied:c,error:l.message}))}},{request:s,requiredText:i}=e;return r(Be,{label:e.title,onClose:o,children:[r("h2",{children:e.title}),r("ul",{children:e.lines.map(
l=>r("li",{children:l}))}),s&&r("p",{class:"request",children:[r("code",{children:`${s.method} ${s.path} ${s.body??""}`}),r("button",{type:"button",onClick:()=>V(
bn(s.path,s)),children:"Copy as curl"})]}),t.denied?r(Za,{permission:e.permission}):t.error&&r("p",{class:"error",role:"alert",children:t.error}),r("form",{onSubmit:l=>{
l.preventDefault(),a()},children:[i&&r("label",{class:"typed",children:["Type ",r("code",{children:i}),r("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),r("button",{type:"button",class:"plain",onClick:o,autofocus:!0,children:"Cancel"}),r("button",{class:e.kind,disabled:t.
busy||i!==void 0&&t.typed!==i,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function Za({permission:e}){let[t,n]=v(De.peek()??{name:"",password:""}),o=a=>{
let s={...t,...a};n(s),s.name&&s.password&&(De.value=s)};return r("fieldset",{class:"credentials",children:[r("legend",{children:["This operation requires the ",
r("code",{children:e})," permission."]}),r("label",{children:["Username",r("input",{value:t.name,autocomplete:"off",onChange:a=>o({name:a.currentTarget.value})})]}),
r("label",{children:["Password",r("input",{type:"password",value:t.password,autocomplete:"off",onChange:a=>o({password:a.currentTarget.value})})]}),r("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}function Tn({disabled:e=!1}){return r("label",{class:"pick",title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab",children:[
r("input",{type:"checkbox",checked:At.value,disabled:e,onChange:t=>At.value=t.currentTarget.checked})," Foreign keys"]})}var En=()=>At.value?["Foreign keys are \
enforced, so ON DELETE actions can also delete or change rows in other tables."]:[];function mt(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new de(ei(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],o=>parseInt(o,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var ei=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function Vo(e){let t=mt(e);return t===null?"NULL":t instanceof
de?"number":t instanceof Uint8Array?"blob":"text"}var dr=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function Wo(e,t){let n=dr(e).map(a=>mt(t[a]??""));return e.
parameters.length>0&&e.parameters.every(a=>!a.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((a,s)=>[a.slice(1),n[s]??null]))}:{sql:e.sql,
values:n}}var ti=300,Ot=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),be=e=>e===null?"":e instanceof Uint8Array?`x'${Ot(e)}'`:String(e);function Me(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${Ot(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,ti).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function He(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:be(e)}var Go=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
rt=e=>typeof e=="number"||typeof e=="bigint"||e instanceof de,ee=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!ni.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,ni=new Set(
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));var Dt=y(null);function Ae(e){let t=n=>{let o=n.currentTarget;n.stopPropagation(),Dt.value=Dt.value?.button===o?null:{actions:e.actions(),anchor:o.getBoundingClientRect(),
button:o}};return r("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var Cn=()=>r("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>r("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function zo(){let e=A(null),t=Dt.value;if(N(()=>{let s=()=>Dt.
value=null;return addEventListener("click",s),addEventListener("resize",s),()=>{removeEventListener("click",s),removeEventListener("resize",s)}},[]),N(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=s=>{let i=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[s.
key];(s.key==="Escape"||s.key==="Tab")&&(Dt.value=null,t.button.focus()),l&&(s.preventDefault(),i.at((i.indexOf(document.activeElement)+l)%i.length)?.focus())},
o=t.anchor.bottom+t.actions.length*28+16<innerHeight,a={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...o?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return r("div",{class:"menu",role:"menu",ref:e,style:a,onKeyDown:n,children:t.actions.map(({name:s,red:i,href:l,run:c})=>l?r("a",{role:"men\
uitem",tabIndex:-1,href:l,children:s}):r("button",{type:"button",role:"menuitem",tabIndex:-1,class:i?"red":"",onClick:c,children:s}))})}var Fe=26,Jo=3,ri=100,fr=360,oi=64,si=15e6,ai=0,pr=document.createElement("canvas").getContext("2d");function ii(e){return pr?(pr.font="600 12px system-ui, sans\
-serif",Math.ceil(pr.measureText(e).width)+28):fr}var $n=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#r.className="grid-head",this.#r.setAttribute("role","row"),this.#a.className="\
grid-space",this.#a.setAttribute("role","rowgroup"),this.element.append(this.#r,this.#a),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#b(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#y(n)),this.#p.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#a=document.createElement(
"div");#i=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#p=new ResizeObserver(()=>this.render());#d=`grid-${++ai}`;destroy(){this.#p.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#a.style.height=`${Math.min(si,t*Fe)}px`,this.#o&&this.#o.length!==t&&this.#m(),this.render()}#h(){let{columns:t,value:n,numbered:o=!0}=this.options,
a=Math.min(ri,this.#e),s=Array.from({length:a},(g,h)=>h);this.#c=t.map((g,h)=>{let b=s.map(_=>n(_,h)).filter(_=>_!==null);return this.options.numeric?.[h]??(b.length>
0&&b.every(rt))});let i=t.map(g=>Math.min(fr,ii(this.options.sortable?`${g} \u2193`:g)));this.#l=i.map((g,h)=>{let b=Math.max(...s.map(_=>Me(n(_,h)).length),4);
return Math.round(Math.min(fr,Math.max(56,g,b*7.3+26)))});let l=o?64:12,c=this.#l.at(-1)??0,p=this.#l.reduce((g,h)=>g+h,l)-c,u=Math.min(c,Math.max(oi,i.at(-1)??
0)),m=p+u<=this.element.clientWidth?u:c,f=this.#c.at(-1)?`${c}px`:"1fr",d=this.#l.slice(0,-1).map(g=>`${g}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${m}px, ${f})`].join(" ")),this.element.style.setProperty("--least",`${p+m}px`),this.#f()}#f(){let t=this.options.columns.map((n,o)=>{let a=document.
createElement("div");a.setAttribute("role","columnheader"),a.className=this.#c[o]?"num":"";let s=document.createElement(this.options.sortable?"button":"span");return s instanceof
HTMLButtonElement&&(s.tabIndex=-1),s.textContent=n,s.title=n,s.dataset.column=String(o),a.append(s),o===this.#s&&(a.setAttribute("aria-sort",this.#n?"descending":
"ascending"),s.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),a});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:o,mark:a,link:s,numbered:i=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${a?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*Fe}px`;let p=document.createElement("span");p.className="grid-number",i&&(p.textContent=S(t+
1)),c.append(p);for(let u=0;u<n.length;u++){let m=o(l,u),f=document.createElement("span"),d=t===this.#t[0]&&u===this.#t[1];f.setAttribute("role","gridcell"),f.className=
`${m===null?"null":this.#c[u]?"num":""} ${a?.(l,u)??""} ${d?"at":""}`,f.dataset.cell=`${t},${u}`,d&&(f.id=`${this.#d}-at`);let g=m===null?void 0:s?.(l,u);if(g){
let h=document.createElement("a");h.href=g,h.tabIndex=-1,h.textContent=Me(m),f.append(h)}else f.textContent=Me(m);c.append(f)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/Fe)-Jo),o=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/Fe)+2*Jo);for(let[s,i]of this.#i)!t&&s>=n&&s<o||(i.remove(),
this.#i.delete(s));let a=document.createDocumentFragment();for(let s=n;s<o;s++){if(this.#i.has(s))continue;let i=this.#g(s);this.#i.set(s,i),a.append(i)}this.#a.
append(a),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,o=n.closest("[data-cell]")?.dataset.cell,a=n.closest(
"button[data-column]")?.dataset.column;o&&this.select(...o.split(",").map(Number)),a&&this.#_(Number(a))}select(t,n){let o=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),o[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...o)?.classList.remove("at"),this.#u(...o)?.removeAttribute("id");let a=this.#u(...this.#t);a?.classList.add("at"),a&&(a.id=`${this.#d}-at`)}#u(t,n){return this.#i.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,o=t*Fe,[a,s]=[this.#r.offsetHeight,this.element.clientHeight];o<this.element.scrollTop&&(this.
element.scrollTop=o),o+Fe>this.element.scrollTop+s-a&&(this.element.scrollTop=o+Fe-s+a);let i=this.#l.slice(0,n).reduce((c,p)=>c+p,this.options.numbered===!1?12:
64),l=this.#l[n]??0;i<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:i),i+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
i+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#m(),this.#f(),this.render(!0)}#m(){let t=this.#s;
if(t<0){this.#o=null;return}let n=i=>i===null?0:rt(i)?1:typeof i=="string"?2:3,o=Array.from({length:this.#e},(i,l)=>this.options.value(l,t)),a=Uint8Array.from(o,
n),s=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(i,l)=>l).sort((i,l)=>{let[c,p]=[o[i],o[l]],u=(a[i]??0)-(a[l]??0);return u?u*s:c<p?-s:c>p?s:i-l})}#y(t){
if(t.target!==this.element)return;let[n,o]=this.#t,a=Math.max(1,Math.floor(this.element.clientHeight/Fe)-2),s=t.ctrlKey||t.metaKey,i=this.#e-1,c={ArrowUp:[s?0:n-
1,o],ArrowDown:[s?i:n+1,o],ArrowLeft:[n,o-1],ArrowRight:[n,o+1],PageUp:[n-a,o],PageDown:[n+a,o],Home:[0,o],End:[i,o]}[t.key],p=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(p,o);else if(t.key==="Delete")this.options.clear?.(p,o);else if(s&&t.key==="c"&&!getSelection()?.toString())
V(be(this.options.value(p,o)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let o=this.#o?this.#o.indexOf(t):t;return this.#u(
o,n)?.getBoundingClientRect()}};function Rn(e){let t=A(null),n=A(null);return ce(()=>{let o=new $n(e.options);return n.current=o,t.current?.replaceChildren(o.element),o.setRowCount(e.rows),e.grid?.(
o),()=>{o.destroy(),e.grid?.(null)}},[e.source]),ce(()=>n.current?.setRowCount(e.rows),[e.rows]),ce(()=>n.current?.render(!0),[e.version]),r("div",{class:"resul\
t-body",ref:t})}var Qo=1e4,Yo=e=>`"${e.replaceAll('"','""')}"`,Xo=e=>/^ |[",\r\n]/.test(e)?Yo(e):e,li=/^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?(0|[1-9]\d*)(\.\d*)?([eE][+-]?\d+)?)$/;
function ci(e,t){return e===null?t===1?"\\N":"":e instanceof Uint8Array?`\\x${Ot(e)}`:typeof e!="string"?String(e):li.test(e)?Yo(e):Xo(e)}function ui(e){return e instanceof
Uint8Array?`{"$blob":"${Ot(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var Zo={csv:e=>`${e.map(Xo).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function es(e,t,n,o){return e==="csv"?`${n.map(a=>ci(a,n.length)).join()}\r
`:e==="markdown"?`| ${n.map(a=>Me(a).replaceAll("|","\\|")).join(" | ")} |
`:`${o?"":`,
`}{${n.map((a,s)=>`${JSON.stringify(t[s])}:${ui(a)}`).join()}}`}var ts=e=>e==="json"?`
]
`:"";function ns(e,t,n){return Zo[e](t)+n.map((o,a)=>es(e,t,o,a===0)).join("")+ts(e)}var di={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function mr(e,t){
let{columns:n}=t,o=[],a=0,s=i=>{for(let l=0;l<i.length;l+=Qo)o.push(i.slice(l,l+Qo).map(c=>es(e,n,c,a++===0)).join(""));return!0};if(t.state==="truncated"){X("F\
etching all rows\u2026");let i=await Le(`/db/query?${Mt}&level=${t.level}`,[t.statement],(c,p,u)=>({columns:n}=p,s(u))),l=i.error??i.results[0]?.error;if(l)return X(
`Download failed: ${l}`)}else s(t.rows);Ko([Zo[e](n),...o,ts(e)],`result.${e}`,di[e]),X(`${q(a,"row")} saved.`)}var pi=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*os(e){for(let t of e.matchAll(pi)){let n=t[0],[o,a]=[t.index,t.index+n.length],s=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(s!==void 0?yield{kind:"wo\
rd",text:`"${s}`,from:o,to:a}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:o,to:a}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:o,to:a}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:o,to:a})}}var fi=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),mi=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),ve=e=>fi.has(e.verb);function ke(e){let t=[],n=[];for(let o of os(e))o.kind!=="end"||hi(n)?n.push(o):(n.length&&t.push(rs(
e,n)),n=[]);return n.length&&t.push(rs(e,n)),t}function hi(e){let t=e.slice(0,4).map(a=>a.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function rs(e,t){let[n,o]=[t[0]?.from??0,t.at(-1)?.to??0],a=t.
filter(s=>s.kind==="parameter").map(s=>s.text);return{sql:e.slice(n,o),from:n,to:o,line:e.slice(0,n).split(`
`).length,verb:gi(t),parameters:a.filter((s,i)=>s==="?"||a.indexOf(s)===i),words:new Set(t.filter(s=>s.kind==="word").map(s=>s.text.replace(/^"/,"").toLowerCase()))}}
function gi(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let o of e)if(o.kind==="open"&&n++,o.kind==="close"&&n--,n===0&&o.kind==="w\
ord"&&mi.has(o.text.toUpperCase()))return o.text.toUpperCase();return t}function ss(e){if(e.verb!=="DROP")return;let t=[...os(e.sql)],n=(a,s)=>t[a]?.text.toUpperCase()===
s,o=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&o?e.sql.slice(o.from):void 0}function hr(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var bi=1e5,vi=64*1024*1024,as=1e3,_i=5,Bt=y([]),pe=y(null),fe=y(null),U=y(null),ot="failed",ht="new";addEventListener("pagehide",()=>{U.value&&te("/db/transacti\
on/rollback",{method:"POST",headers:{"x-quorlite-transaction":U.value},keepalive:!0}).catch(()=>{}),U.value=null});function Ht({level:e,freshness:t,strict:n}){let o=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${o}&${Mt}&timings`}var It=[],Ft=()=>{Bt.value=It.map(e=>({...e}))};
function is(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function gr(e,t,n){
let o=0,a=!1;return(s,i,l)=>{let c=e[s];if(!c)return!0;c.columns=i.columns;let p=n?bi-c.rows.length:1/0;for(let u of l.length>p?l.slice(0,p):l)c.rows.push(u);return o+=
l.reduce((u,m)=>u+m.reduce((f,d)=>f+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),c.count=c.rows.length,c.seconds=(performance.now()-t)/1e3,a||
(a=!0,requestAnimationFrame(()=>{a=!1,Ft()})),!n||l.length<=p&&o<vi}}var ls=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),Pn=({verb:e,words:t})=>ls(
e)||e==="DROP"||e==="ALTER"||e==="PRAGMA"&&t.has("foreign_keys");function br(e,t,n){let o=(performance.now()-n)/1e3;e.forEach((a,s)=>{let i=t.results[s];a.seconds=
o,a.servedBy=t.servedBy,a.index=t.index,a.columns=i?.columns??a.columns,a.affected=ls(a.part.verb)?i?.rows_affected??0:void 0,a.warning=i?.warning??"",a.lastId=
i?.last_insert_id,a.error=i?.error??t.error??(i||t.isTruncated?"":"Skipped because an earlier statement failed."),a.state=t.isTruncated?"truncated":a.error?"fai\
led":"done"}),Ft()}function Ut(e,t,n){for(let o of e)o.state="failed",o.error=n.aborted?"Canceled.":t.message;Ft()}async function cs(e,t,n){let o=`/db/query${Ht(
t)}`;for(let a=1;;a++){let s=performance.now();try{let i=await(Pn(e.part)?Ne:Le)(o,[e.statement],gr([e],s,!0),{signal:n});return fe.value=null,br([e],i,s)}catch(i){
if(!(i instanceof G&&i.status===503&&a<_i)||n.aborted)return Ut([e],i,n);fe.value={text:`${i.message.replace(/\.$/,"")}. Retrying in 1 s.`},await new Promise(c=>setTimeout(
c,as))}}}async function us(e,t,n,o){let a=performance.now(),s=()=>{fs(async i=>us(e,t,n,i))};try{let i=e.map(f=>f.statement),c=`${e.some(f=>ve(f.part)||/\breturning\b/i.
test(f.part.sql))?"/db/request":"/db/execute"}${Ht(t)}`,u=await(e.some(f=>Pn(f.part))?Ne:Le)(c,i,gr(e,a,!1),{signal:o,headers:{"idempotency-key":n}});br(e,u,a);
let m=e.some(f=>f.error);u.code==="outcome_unknown"?fe.value={text:"The outcome of this write is unknown. It is safe to retry: the write will not be applied twi\
ce.",retry:s}:m&&e.length>1&&(fe.value={text:"All statements were rolled back."}),!m&&e.some(f=>Ho(f.part.verb))&&ae()}catch(i){Ut(e,i,o),i instanceof G&&i.status===
503?fe.value={text:"Nothing was written.",retry:s}:(i instanceof xe||o.aborted)&&(fe.value={text:"The outcome of this write is unknown. It is safe to retry: the\
 write will not be applied twice.",retry:s})}}var yi=["COMMIT","END","ROLLBACK"],vr=e=>yi.includes(e.verb)&&!e.words.has("to");function wi(e){if(e.some(n=>n.part.
verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>vr(n.part))}async function xi(e){let t=await Le("/\
db/request",[tt()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)throw new Error(n??"The node did not \
start a session.");return t.session}async function ds(e,t,n,o,a){let s=U.value?U.value===ot&&e.verb==="BEGIN":["BEGIN","SAVEPOINT"].includes(e.verb);if(U.value===
ot){if(ht="new",!s&&!vr(e))throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");if(!s){if(U.value=null,e.verb==="ROL\
LBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: the transaction has already failed")}}s&&(U.value=ot),ht==="\
new"&&(ht=await xi(a));let i={"x-quorlite-session":ht};!s&&U.value&&(i["x-quorlite-transaction"]=U.value);let l=await Le(`/db/request${n}`,[t],o,{signal:a,headers:i});
return l.session&&l.code!=="outcome_unknown"&&(ht=l.session,U.value=l.transaction??(s?ot:null)),l}async function Si(e,t,n){U.value||(ht="new");for(let[o,a]of e.
entries()){let s=performance.now();try{br([a],await ds(a.part,a.statement,Ht(t),gr([a],s,!1),n),s)}catch(i){let l=i instanceof G&&i.status===409||n.aborted,c=vr(
a.part);l&&U.value&&!((c||a.part.verb==="RELEASE")&&n.aborted)&&(U.value=c?null:ot),Ut([a],i instanceof G&&i.status===409?new Error(JSON.parse(i.message).error):
i,n)}if(a.error)return Ut(e.slice(o+1),new Error("Skipped because an earlier statement failed."),n)}}async function _r(e){try{let{error:t}=await ds({verb:e,words:new Set},
{sql:e},"",()=>!0);if(t)throw new Error(t);fe.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){let n=t instanceof
G&&t.status===409;n&&(U.value=null),fe.value={text:n?JSON.parse(t.message).error:t.message}}}var st=y(null);function Ln(){st.value?.abort(),st.value=null}async function ps(e){
let t=new AbortController,{signal:n}=t;for(st.value=t;!n.aborted&&It[0];){let{part:o,statement:a}=It[0];try{let s=await te(`/db/subscribe?level=${e.level}`,{method:"\
POST",headers:{"content-type":"application/json"},body:et([a]),signal:n});for await(let i of gn(s)){let{error:l}=JSON.parse(i);if(l)throw new G(200,l);let c=is(
o,a,e.level);if(await cs(c,e,n),n.aborted)return;It=[c],Ft()}}catch(s){if(n.aborted)return;if(s instanceof G&&s.status!==503)return fe.value={text:`Could not wa\
tch this query: ${s.message}`},Ln()}await new Promise(s=>setTimeout(s,as))}}async function fs(e){Ln(),pe.value?.abort();let t=new AbortController;pe.value=t,fe.
value=null;try{await e(t.signal)}finally{pe.value===t&&(pe.value=null)}}function ms(e,t){let n=e.map(({part:o,statement:a})=>is(o,a,t.level));return It=n,Ft(),fs(
async o=>{if(U.value||wi(n))return Si(n,t,o);if(n.some(a=>!ve(a.part)))return us(n,t,Ue(),o);for(let a of n)o.aborted?Ut([a],null,o):await cs(a,t,o)})}function hs(e,t,n){
if(!ve(e.part))return e.index?`at log index ${e.index.toLocaleString("en-US")}`:"";let o=e.level==="weak"||e.level==="strong",a=o?n||"the leader":t||"this node";
return`read on ${a}${a===n&&(o||ge.value)?", the leader,":""} at level ${e.level}`}var ki=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function Ti(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${q(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${q(e.count,"row")}`}function gs({settings:e}){let[t,n]=v(0),[o,
a]=v("rows"),s=Bt.value,i=s[0]?.rows;N(()=>n(Math.max(0,s.length-1)),[i]);let l=s.findIndex(p=>p.state==="failed");N(()=>{l>=0&&n(l)},[l]);let c=s[t]??s.at(-1);
return c?r("section",{class:"result","aria-label":"Results",children:[r("div",{class:"tabs",children:[s.map((p,u)=>r("button",{"aria-pressed":p===c,class:p.state===
"failed"?"failed":"",onClick:()=>n(u),children:["Line ",p.part.line," ",r("span",{children:Ti(p)})]})),r("span",{class:"grow"}),ve(c.part)&&s.length===1&&!U.value&&
(c.state==="done"||st.value)&&r("button",{"aria-pressed":st.value!==null,title:"Refresh the result whenever it changes",onClick:()=>st.value?Ln():void ps(e),children:"\
Watch"}),ve(c.part)&&ki.map(([p,u])=>r("button",{"aria-pressed":o===p,onClick:()=>a(p),children:u}))]}),r(Ei,{}),r(Ci,{result:c,view:ve(c.part)?o:"rows"}),r(Ri,
{result:c,settings:e})]}):r("div",{class:"result empty soft delayed",children:pe.value?"Running\u2026":"Run a statement to see its results here."})}function Ei(){
let e=fe.value;return e&&r("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&r("button",{onClick:e.retry,children:"Retry"})]})}function Ci({result:e,
view:t}){let[n,o]=v(null);if(e.state==="failed"&&t!=="plan")return r("div",{class:"result-body",children:r("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return r(xr,{statement:e.statement});if(e.columns.length===0){let s=e.affected===void 0?"Done.":`${q(e.affected,"row")} changed${e.index?` at log \
index ${S(e.index)}`:""}.`,i=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return r("div",{class:"result-body empty",children:[r("p",{children:e.
state==="running"?"Running\u2026":s+i}),e.warning&&r("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return r($i,{result:e});let a={columns:e.
columns,value:(s,i)=>e.rows[s]?.[i]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(s,i)=>o(be(e.rows[s]?.[i]??null))};return r(w,{children:[r(Rn,{source:e.
rows,rows:e.count,options:a}),n!==null&&r(Be,{label:"Full value",class:"value",onClose:()=>o(null),children:[r("pre",{tabIndex:0,children:n}),r("form",{onSubmit:s=>(s.
preventDefault(),o(null)),children:[r("button",{type:"button",class:"plain",onClick:()=>V(n),children:"Copy"}),r("button",{class:"plain",autofocus:!0,children:"\
Close"})]})]})]})}var yr=40;function $i({result:e}){let{columns:t,rows:n}=e,o=t.map((m,f)=>n.length>0&&n.slice(0,100).every(d=>d[f]===null||rt(d[f]??null))),[a,
s]=v(Math.max(0,o.lastIndexOf(!0))),[i,l]=v(Math.max(0,o.indexOf(!1)));if(!o.includes(!0))return r("div",{class:"result-body empty",children:"A chart requires a\
 numeric column."});let c=n.slice(0,yr),p=Math.max(...c.map(m=>Math.abs(Number(m[a]??0))),Number.MIN_VALUE),u=(m,f,d,g)=>r("label",{class:"pick",children:[m," ",
r("select",{value:f,onChange:h=>d(Number(h.currentTarget.value)),children:t.map((h,b)=>g(b)&&r("option",{value:b,children:h}))})]});return r("div",{class:"resul\
t-body bars",tabIndex:0,role:"group","aria-label":"Chart",children:[r("p",{children:[u("Values",a,s,m=>o[m]===!0)," ",u("Labels",i,l,()=>!0),n.length>yr&&r("spa\
n",{class:"soft",children:[" Showing the first ",yr," rows."]})]}),c.map(m=>r("div",{children:[r("span",{children:Me(m[i]??null)}),r("i",{style:{width:`${Math.abs(
Number(m[a]??0))/p*62}%`}}),r("b",{children:Me(m[a]??null)})]}))]})}function wr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"\
full index scan":"full table scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function xr({
statement:e}){let[t,n]=v(null);N(()=>{n(null);let a={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};nt([a],"&level=none").then(([s])=>{let i=new Map([[0,-1]]),l=(s?.rows??
[]).map(([c,p,,u])=>{let m=(i.get(p)??-1)+1;return i.set(c,m),{depth:m,text:String(u)}});n(l)},s=>n(s.message))},[e]);let o=Ce(()=>Array.isArray(t)&&t.some(a=>wr(
a)==="full table scan"),[t]);return t===null?r("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?r("div",{class:"resul\
t-body",children:r("p",{class:"error",role:"alert",children:t})}):r("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[r("ol",{class:"\
plan",children:t.map(a=>r("li",{class:wr(a)==="full table scan"?"warn":"",style:{marginLeft:`${a.depth*24}px`},children:[r("code",{children:a.text}),r("span",{children:wr(
a)})]}))}),t.length===0&&r("p",{class:"hint",children:"This statement does not search or scan any table."}),o&&r("p",{class:"hint",children:"SCAN reads every ro\
w of the table. An index on the columns in the WHERE clause may avoid this."})]})}function Ri({result:e,settings:t}){let{columns:n,rows:o,state:a}=e,s=ve(e.part)?
`/db/query${Ht(t)}`:"/db/request",i={type:"application/json",body:et(Pn(e.part)?[tt(),e.statement]:[e.statement])},l=c=>()=>V(ns(c,n,o),`${q(o.length,"row")} co\
pied.`);return r("div",{class:"foot",children:[r("span",{role:"status",children:[a==="running"&&"Running\u2026 ",n.length>0&&`${a==="truncated"?"First ":""}${q(
e.count,"row")} in `,pt(e.seconds)]}),r("span",{children:a==="failed"?"":hs(e,R.value,J.value)}),a==="truncated"&&r("span",{children:"Result truncated. Use Down\
load to get all rows."}),r("span",{class:"grow"}),n.length>0&&a!=="running"&&r(w,{children:[r(Ae,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l(
"csv")},{name:"Copy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),r(Ae,{label:"Download all rows",actions:()=>[{name:"\
Download CSV",run:()=>{mr("csv",e)}},{name:"Download JSON",run:()=>{mr("json",e)}}],children:"Download\u2026"})]}),r("button",{onClick:()=>V(bn(s,i),"Copied as \
a curl command."),children:"Copy as curl"})]})}var Pi=100;function Sr(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var Mn=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),me=y(
Sr("query.text","")),jt=y(0),Kt=y({}),je=y(Sr("query.history",[])),Ke=y({level:"weak",freshness:"",strict:!1,...Sr("query.settings",{})}),ie=null;function bt(e){
me.value=e,ie?.setText(e),location.hash="query"}function An(){let e=ie?.selection();if(e&&e.from!==e.to){let n=me.value.slice(0,e.from).split(`
`).length-1;return ke(me.value.slice(e.from,e.to)).map(o=>({...o,line:o.line+n}))}let t=hr(ke(me.value),jt.value);return t?[t]:[]}function gt(e){if(ie?.closeCompletion(),
e.length===0||M.value)return!0;let t=[...new Set(e.flatMap(o=>ss(o)??[]))];if(t.length===0)return bs(e),!0;let n=t.length===1?"table":"tables";return Z.value={title:`\
Drop ${n} ${ft(t)}?`,lines:[`All rows in the ${n} will be deleted on every node.`,...En(),"After the change is committed, you can undo it only by restoring a ba\
ckup."],confirmLabel:`Drop ${n}`,kind:"danger",permission:"execute",run:async()=>bs(e)},!0}function bs(e){ie?.markErrorLine(0);let t=me.value.trim();je.value=[t,
...je.value.filter(o=>o!==t)].slice(0,Pi),Mn("query.history",je.value);let n=e.map(o=>({part:o,statement:Wo(o,Kt.value)}));ms(n,Ke.value).then(()=>ie?.markErrorLine(
Bt.value.find(o=>o.state==="failed")?.part.line??0))}function Li(){let e=me.value,t=e===""?0:je.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=je.value[t];return n===void 0||e!==""&&jt.value!==e.length?!1:(ie?.setText(n),!0)}function Ni(){let e=A(null),[t,n]=v("");N(()=>{let a=!1;return import("./editor.js").
then(({mountEditor:s})=>{a||!e.current||(ie=s(e.current,{text:me.value,statements:ke,onChange:(i,l)=>{me.value=i,jt.value=l,Mn("query.text",i)},keys:{"Mod-Enter":()=>gt(
An()),"Mod-Shift-Enter":()=>gt(ke(me.value)),ArrowUp:Li}}),jt.value=0,o(),ie.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{a=!0,ie?.destroy(),
ie=null}},[]);let o=()=>ie?.setSchema(Object.fromEntries((H.value?.tables??[]).map(a=>[a.name,a.columns.map(({name:s,type:i})=>({label:s,detail:i}))])));return N(
o,[H.value]),r("div",{class:"editor",ref:e,children:t})}function Mi(){let e=H.value?.tables??[],t=new Set(ke(me.value).flatMap(o=>[...o.words])),n=e.filter(o=>t.
has(o.name.toLowerCase()));return e.length===0?r("p",{class:"soft delayed",children:H.value?"No tables yet.":"Loading\u2026"}):r(w,{children:(n.length?n:e).map(
o=>r(w,{children:[r("h2",{children:r("a",{href:`#data/${encodeURIComponent(o.name)}`,children:o.name})}),n.length>0&&r("ul",{children:o.columns.map(a=>r("li",{children:[
a.name,r("span",{children:[a.type,a.key>0&&", key"]})]}))})]}))})}function Ai(){if(je.value.length===0)return r("p",{class:"soft",children:"Queries that you run\
 appear here. The history is stored in this browser."});let e=()=>{je.value=[],Mn("query.history",[])};return r(w,{children:[r("ul",{class:"history",children:je.
value.map(t=>r("li",{children:r("button",{title:t,onClick:()=>(ie?.setText(t),ie?.focus()),children:t.replace(/\s+/g," ").slice(0,80)})}))}),r("button",{class:"\
plain",onClick:e,children:"Clear"})]})}var Vt=y([]);function Nn(){document.hidden||M.value||!C("leader-ops")||z("/quorlite/queries").then(({queries:e})=>Vt.value=
e,()=>{})}function qi(){if(!C("leader-ops"))return r("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(Vt.value.length===
0)return r("p",{class:"soft",children:"No queries are running on this node."});let e=t=>te(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then(Nn,Nn);return r("\
ul",{class:"reads",children:Vt.value.map(({id:t,sql:n,age:o,client:a})=>r("li",{children:[r("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),r("span",
{children:[Q(o),", ",a??"another node"," ",r("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var vs={Tables:Mi,History:Ai,Running:qi};function Oi(){let[
e,t]=v("Tables");N(()=>{Nn();let o=setInterval(Nn,3e3);return()=>clearInterval(o)},[]);let n=vs[e];return r("aside",{class:"sidebar","aria-label":"Query tools",
children:[r("div",{class:"tabs",children:Object.keys(vs).map(o=>r("button",{"aria-pressed":e===o,onClick:()=>t(o),children:[o," ",o==="Running"&&Vt.value.length>
0&&r("em",{children:Vt.value.length})]}))}),r("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:r(n,{})})]})}function Di({parts:e}){let t=[
...new Set(e.flatMap(dr))];return r(w,{children:t.map(n=>r("label",{class:"parameter",children:[r("code",{children:n}),r("input",{value:Kt.value[n]??"",size:12,
"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,onInput:o=>Kt.value={...Kt.value,[n]:o.currentTarget.value},onKeyDown:o=>o.key==="Enter"&&gt(An())}),
r("span",{class:"faint",children:Vo(Kt.value[n]??"")})]}))})}function Ii(){let e=Ke.value,t=n=>{Ke.value={...e,...n},Mn("query.settings",Ke.value)};return r(w,{
children:[e.level==="none"&&r(w,{children:[r("label",{class:"pick",children:["Freshness ",r("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.
currentTarget.value})})]}),r("label",{class:"pick",children:[r("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.
checked})})," strict"]})]}),r("label",{class:"pick",children:["Read consistency"," ",r("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:Bo.
map(n=>r("option",{children:n}))})]})]})}function Ui(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),gt(e.shiftKey?ke(me.value):
An()))}function _s(){N(()=>{ae()},[]);let e=ke(me.value),t=hr(e,jt.value),n=Xe.value&&t!==void 0&&!ve(t),o=C("execute");return r("section",{class:"page query",onKeyDown:Ui,
children:[r("h1",{class:"sr-only",children:"Query"}),r("div",{class:"write-area",children:[r(Ni,{}),r(Oi,{})]}),r("div",{class:"run",children:[pe.value?r("butto\
n",{class:"main",onClick:()=>pe.value?.abort(),children:"Stop"}):r("button",{class:"main",disabled:!t||n||M.value!==null,onClick:()=>gt(An()),children:["Run ",r(
"kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&r("button",{class:"plain",disabled:pe.value!==null||Xe.value||M.value!==null,onClick:()=>gt(e),children:"Run all"}),
U.value&&r(w,{children:[r("span",{children:U.value===ot?"The transaction failed. None of its changes were committed.":"A transaction is open."}),r("button",{disabled:pe.
value!==null,onClick:()=>_r("COMMIT"),children:"Commit"}),r("button",{disabled:pe.value!==null,onClick:()=>_r("ROLLBACK"),children:"Roll back"})]}),r(Di,{parts:t?
[t]:[]}),n&&r("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),Xe.value&&!n&&Ke.value.level!=="none"&&r("button",{onClick:()=>Ke.
value={...Ke.value,level:"none"},children:"Switch to level none to read without a leader"}),!o&&r("span",{class:"soft",children:[Pe.value.user?`${Pe.value.user}\
 has`:"You have"," read-only access."]}),r("span",{class:"grow"}),r(Tn,{disabled:U.value!==null}),r(Ii,{})]}),r(gs,{settings:Ke.value})]})}var Er="/quorlite/statements",ys="Statement statistics",kr=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:pt(e),Tr=[{field:"calls",label:"Calls",format:S},{field:"\
total_time",label:"Total time",format:kr},{field:"mean_time",label:"Mean",format:kr},{field:"max_time",label:"Max",format:kr},{field:"rows",label:"Rows",format:S},
{field:"errors",label:"Errors",format:S},{field:"full_scans",label:"Full scans",format:S}];function Bi(e){Z.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:Er},confirmLabel:"Reset",kind:"main",
permission:"leader-ops",run:async()=>{let{nodes:t}=await z(`${Er}?${cr}`,{method:"DELETE"});e();let n=t.filter(o=>o.error).map(o=>o.id);if(n.length>0)throw new Error(
`${ft(n)} did not respond. The statistics of the other nodes were reset.`)}}}function Hi({statement:{sql:e,has_plan:t}}){let n=Ce(()=>({sql:e,values:ke(e)[0]?.parameters.
map(()=>null)??[]}),[e]);return r("div",{class:"details",children:[t?C("query")?r(xr,{statement:n}):r("p",{class:"soft",children:"Viewing the query plan require\
s the query permission."}):r("p",{class:"soft",children:"No query plan is available for this statement."}),r("p",{class:"command",children:[t&&r("button",{class:"\
plain",onClick:()=>bt(e),children:"Open in editor"}),r("button",{class:"plain",onClick:()=>V(e),children:"Copy"})]})]})}function Fi({statements:e,sort:t,onSort:n}){
let[o,a]=v("");return r("div",{class:"scroll",children:r("table",{class:"statements","aria-label":"Statements",children:[r("thead",{children:r("tr",{children:[r(
"th",{children:"Statement"}),Tr.map(({field:s,label:i})=>r("th",{class:"num","aria-sort":s===t?"descending":void 0,children:r("button",{onClick:()=>n(s),children:i})}))]})}),
r("tbody",{children:e.map(s=>r(w,{children:[r("tr",{children:[r("td",{children:r("button",{class:"sql","aria-expanded":s.id===o,onClick:()=>a(s.id===o?"":s.id),
children:r("code",{children:s.sql})})}),Tr.map(({field:i,format:l})=>r("td",{class:`num ${s[i]===0?"faint":i}`,children:l(s[i])}))]}),s.id===o&&r("tr",{class:"e\
xpanded",children:r("td",{colSpan:1+Tr.length,children:r(Hi,{statement:s})})})]},s.id))})]})})}function Ki(){let[e,t]=v("total_time"),[n,o]=v(""),a=yn(`${Er}?so\
rt=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:s}=a;return r("section",{class:"page activity",children:[r("div",{class:"headline",children:r("div",{children:[
r("h1",{children:ys}),r("p",{children:"Totals since each node started or was reset. Values are omitted. Select a statement to see its query plan."})]})}),r("div",
{class:"toolbar",children:[I.value.length>1&&r("label",{class:"pick",children:["Node"," ",r("select",{value:n,onChange:i=>o(i.currentTarget.value),children:[r("\
option",{value:"",children:"All nodes"}),I.value.map(({id:i})=>r("option",{value:i,children:i}))]})]}),r("span",{class:"grow"}),r("button",{class:"plain",onClick:a.
reload,children:"Refresh"}),r("button",{class:"plain",onClick:()=>Bi(a.reload),children:"Reset\u2026"})]}),r(wn,{activity:a}),!s&&!a.error&&r("p",{class:"note d\
elayed",children:"Loading\u2026"}),s?.count===0&&r("p",{class:"note",children:"No statements have run yet."}),s&&s.count>0&&r(w,{children:[r(Fi,{statements:s.statements,
sort:e,onSort:t}),r("p",{class:"note",children:[s.count>s.statements.length&&`The top ${s.statements.length} of `,q(s.count,"statement"),".",s.evictions>0&&" St\
atements with a low total time were removed to make room for others."]})]})]})}function ws(){return C("leader-ops")?r(Ki,{}):r(xn,{title:ys,permission:"leader-o\
ps"})}var Cr=1e3,ji=["zero","one","two","three","four"],Vi=e=>e.voter||e.catching_up===!0;function qn(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,o,a])=>n+Number(o)*(t[a??""]??0),0)}var Wi={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function xs(e){let t=[Wi[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${se(e.done_bytes)} of ${se(
e.total_bytes)}`:e.done_bytes>0&&se(e.done_bytes),o=e.seconds_left&&`about ${Q(e.seconds_left)} left`;return`${t}: ${[e.phase,n,o].filter(Boolean).join(", ")}.`}
function Ss(e){return Gi(e)??zi(e)??Ji(e)??Xi(e)}function Gi({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${Ze(e)}. Showing \
the last known state, and retrying every 2 s.`;return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}function zi({
isStatusDenied:e}){return e?{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function Ji({problems:e}){
let[t,...n]=e.map(Qi);return t&&{...t,otherProblems:n}}function Qi({severity:e,node:t,summary:n,description:o,remedy:a}){return{level:e==="critical"?"critical":
"warn",title:`${t}: ${n}.`,text:`Details: ${o}. Remedy: ${a}.`}}function Yi(e){let t=Math.floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any voter fai\
ls, writes will stop.":`The cluster can tolerate ${ji[t]??t} voter ${t===1?"failure":"failures"}.`}function Xi(e){let{members:t,leader:n}=e;if(!n)return{level:"",
title:"Loading\u2026",text:""};let o=t.filter(Vi),s=t.filter(l=>l.catching_up||(e.lagOf(l)??0)>Cr).map(l=>{let c=e.catchUpSeconds(l.id);return`${l.id} is catchi\
ng up${c?`, about ${Q(c)} left`:""}.`});return o.length<=1?{level:"",title:`${n} is the only voter: there is no fault tolerance.`,text:["Add two more nodes to t\
olerate one failure.",...s].join(" ")}:{level:"",title:`${n} is the leader, and ${o.length===2?"both":`all ${o.length}`} voters are up.`,text:[Yi(t),...s].join(
" ")}}var Wt=class extends Error{constructor(n,o){super(n);this.isOutcomeUnknown=o}isOutcomeUnknown};async function Gt(e,t,n){let o={};try{for await(let a of gn(await te(
e,t))){if(o=JSON.parse(a),!o.progress)continue;let{stage:s,bytes:i,index:l}=o.progress;n(`Progress: ${s}${i?`, ${se(i)}`:l?`, entry ${S(l)}`:""}\u2026`)}}catch(a){
if(![xe,TypeError,SyntaxError].some(s=>a instanceof s))throw a}if(o.result)return o.result;throw new Wt(o.error??"The connection to the node was lost.",!o.error||
o.code==="outcome_unknown")}var On="/quorlite/backups";function Zi({relation:e,cluster_id:t}){return e==="own"?"this cluster":e==="ancestor"?`ancestor cluster ${t}`:e==="branch"?"clone or \
rolled-back history":t?`other cluster ${t}`:"unknown cluster"}function el({backup:e,problem:t,archive:n}){let o=e?t?`${e.name} cannot be restored: ${t}.`:`${e.name}\
 can be restored.`:"This database has no automatic backup yet.";return n?"problem"in n?`${o} The log archive cannot be restored: ${n.problem}.`:`${o} The log ar\
chive can be restored up to entry ${S(n.index)} at ${Se(Date.parse(n.time))}.`:o}function tl({backups:e,isBusy:t,verify:n}){return r("div",{class:"scroll",tabIndex:0,
role:"group","aria-label":"Automatic backups, newest first",children:r("table",{children:[r("thead",{children:r("tr",{children:[r("th",{children:"Time"}),r("th",
{children:"Name"}),r("th",{children:"Taken by"}),r("th",{class:"num",children:"Size"}),r("td",{})]})}),r("tbody",{children:e.toReversed().map(o=>r("tr",{children:[
r("td",{children:r("time",{children:Se(Date.parse(o.time))})}),r("td",{children:r("code",{children:o.name})}),r("td",{children:[Zi(o),o.is_suspect&&r("span",{class:"\
warning",children:", suspect"})]}),r("td",{class:"num",children:se(o.bytes)}),r("td",{class:"num",children:r("button",{disabled:t,"aria-label":`Verify ${o.name}`,
onClick:()=>n(o.name),children:"Verify"})})]},o.name))})]})})}function ks(){let[e,t]=v(null),[n,o]=v(""),[a,s]=v(null),i=A(null),l=d=>s({status:"running",text:d}),
c=async()=>{try{t(await z(On)),o("")}catch(d){o(d.message)}};N(()=>(C("backup")&&c(),()=>i.current?.abort()),[]);let p=async()=>{l("Taking a backup\u2026");try{
let{index:d}=await Gt(On,{method:"POST"},l);C("backup")&&await c(),s({status:"succeeded",text:d===null?"There is nothing to back up, because the database has ne\
ver been written to.":`Stored a backup of the database at entry ${S(d)}.`})}catch(d){s({status:"failed",text:d.message})}},u=()=>{Z.value={title:"Back up the da\
tabase now?",lines:["The leader uploads a backup, even if nothing has changed.","Like a scheduled backup, it can replace or expire earlier backups."],request:{method:"\
POST",path:On},confirmLabel:"Back up",kind:"main",permission:"snapshot",run:async()=>{p()}}},m=async d=>{let{signal:g}=i.current=new AbortController;l(`Verifyin\
g ${d??"the latest backup"}\u2026`);try{let h=await Gt(`${On}/verify${d?`?${new URLSearchParams({name:d})}`:""}`,{method:"POST",signal:g},l);s({status:h.is_valid?
"succeeded":"failed",text:el(h)})}catch(h){s({status:"failed",text:h.message})}},f=a?.status==="running";return r("section",{class:"automatic",children:[r("div",
{class:"toolbar",children:[r("h2",{children:"Automatic backups"}),C("backup")&&r(w,{children:[r("button",{class:"plain",onClick:c,children:"Refresh"}),r("button",
{class:"plain",disabled:f,onClick:()=>m(),children:"Verify latest"})]}),C("snapshot")&&r("button",{class:"plain",disabled:f,onClick:u,children:"Back up now\u2026"})]}),
e&&e.backups.length>0&&r(tl,{backups:e.backups,isBusy:f,verify:m}),e&&r("p",{class:"soft",children:[e.backups.length>0?q(e.backups.length,"backup"):"There is no\
 backup"," at ",e.destination,"."]}),!C("snapshot")&&r("p",{class:"soft",children:"Taking a backup requires the snapshot permission."}),!C("backup")&&r("p",{class:"\
soft",children:"Listing and verifying backups requires the backup permission."}),r("div",{role:"status",children:a&&a.status!=="failed"&&r("p",{class:f?"soft":"",
children:a.text})}),[n,a?.status==="failed"&&a.text].filter(Boolean).map(d=>r("p",{class:"error",role:"alert",children:d}))]})}var nl="The restore either took effect completely or not at all. Check the data before you repeat it.",Ts=({index:e,time:t})=>({at:String(e-1),description:`befo\
re entry ${S(e)}`,time:Date.parse(t)}),Cs=e=>({at:new Date(e).toISOString(),description:`at ${Se(e)}`,time:e}),rl=({at:e},t)=>`/quorlite/restore/tables?${new URLSearchParams(
{tables:t,at:e})}`,ol=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);function sl({entries:e,restorePoint:t,setRestorePoint:n}){let o=e.
map(p=>Date.parse(p.time)),[a,s]=[o[0]??0,o.at(-1)??0],i=Math.max(1e3,s-a),l=p=>`${(Math.min(1,Math.max(0,(p-a)/i))*100).toFixed(2)}%`;return r("div",{"aria-hid\
den":"true",children:[r("div",{class:"timeline",onClick:p=>{let u=p.currentTarget.getBoundingClientRect();n(Cs(Math.round(a+(p.clientX-u.left)/u.width*i)))},children:[
o.map(p=>r("i",{style:{left:l(p)}})),t&&r("b",{style:{left:l(t.time)}})]}),r("p",{class:"ends soft",children:[r("span",{children:Se(a)}),r("span",{children:Se(s)})]})]})}
async function Es(e,t,n,o){try{return await Gt(t,{method:e,signal:o},n)}catch(a){throw a instanceof Wt?new Error(`${a.message}
${e==="POST"&&a.isOutcomeUnknown?nl:"No changes were made."}`):a}}function al({plan:e,addTable:t}){return r(w,{children:[e.tables.map(n=>r("p",{children:[r("b",
{children:n.name}),[`insert ${q(n.rows_inserted,"row")}`,`update ${S(n.rows_updated)}`,`delete ${S(n.rows_deleted)}`,...n.schema_changes].join(", ")]})),e.foreign_key_violations.
map(({table:n,parent:o,rows:a})=>r("p",{class:"warn",children:["The restore leaves ",q(a,"row")," in ",n," without a parent row in ",o,"."]})),e.warnings.map(n=>r(
"p",{class:"warn",children:["Warning: ",n]})),e.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>r("p",{children:["Child table ",
n.name," may need a restore too: ",q(n.rows_inserted,"row")," missing, ",S(n.rows_updated)," changed.",r("button",{class:"plain",onClick:()=>t(n.name),children:[
"Add ",n.name]})]}))]})}function il({restorePoint:e}){let[t,n]=v(""),[o,a]=v({}),s=A(null),i=A(!1),l=rl(e,t);ce(()=>(a({}),i.current&&p(),i.current=!1,()=>s.current?.
abort()),[l]);let c=h=>{i.current=!0,n(`${t}, ${h}`)},p=async()=>{let{signal:h}=s.current=new AbortController,b=_=>h.aborted||a(_);b({progress:"Reconstructing t\
he database\u2026"});try{b({plan:await Es("GET",l,_=>b({progress:_}),h)})}catch(_){b({error:_.message})}},u=h=>{let b=h.tables.map(_=>_.name).join(", ");Z.value=
{title:`Restore ${b}?`,lines:[`This restores the state ${e.description}. All later changes to ${b} are lost.`,"The restore is atomic. It runs no cascade and no \
trigger, so other tables are not affected."],request:{method:"POST",path:l},confirmLabel:"Restore",kind:"danger",permission:"load",run:async()=>{try{a({plan:await Es(
"POST",l,_=>a({plan:h,progress:_})),isRestored:!0})}catch(_){throw a({plan:h}),_}X(`Restored ${b} to the state ${e.description}.`),await ae()}}},{progress:m,error:f,
plan:d,isRestored:g}=o;return r("section",{class:"restore-point","aria-label":"Restore point",children:[r("h3",{children:["The database ",e.description]}),r("p",
{children:[r("a",{class:"button",href:ue(`/db/backup?at=${encodeURIComponent(e.at)}`),download:"before.sqlite3",children:"Download database"}),r("span",{class:"\
soft",children:"or restore tables:"}),r("input",{"aria-label":"Tables",list:"past-tables",placeholder:"customers, orders",value:t,onInput:h=>n(h.currentTarget.value)}),
r("datalist",{id:"past-tables",children:(H.value?.tables??[]).filter(h=>h.type==="table").map(h=>r("option",{value:h.name}))}),r("button",{class:"plain",disabled:!t.
trim()||!!m,onClick:p,children:"Preview"}),C("load")&&r("button",{class:"plain",disabled:!d||g||!!m,onClick:()=>d&&u(d),children:"Restore\u2026"})]}),r("div",{role:"\
status",children:[m&&r("p",{class:"soft",children:m}),!m&&!d&&!f&&r("p",{class:"soft",children:t.trim()?"Click Preview to see what would change. A restore requi\
res a preview of the same tables and time.":"To restore tables, enter their names and click Preview."}),d&&!C("load")&&r("p",{class:"soft",children:"Restoring t\
ables requires the load permission."}),d&&r("p",{class:"soft",children:g?"The restore made these changes:":"The restore would make these changes:"}),d&&r(al,{plan:d,
addTable:c})]}),f&&r("p",{class:"error",role:"alert",children:f})]})}function $s(){let[e,t]=v(null),[n,o]=v(""),[a,s]=v(""),[i,l]=v(""),[c,p]=v(null),u=async()=>{
let d=new URLSearchParams({contains:a});i&&d.set("at",new Date(i).toISOString());try{let g=await z(`/quorlite/archive?${d}`);t({...g,entries:g.entries.filter(h=>!h.
history)}),o("")}catch(g){t(null),o(g.message)}};N(()=>{u()},[]);let m=d=>{p(d),l(ol(d.time))},f=e?.entries??[];return r("section",{class:"archive",children:[r(
"h2",{children:"Point-in-time recovery"}),r("form",{onSubmit:d=>{d.preventDefault(),u()},children:[r("label",{children:["Statements containing ",r("input",{placeholder:"\
DELETE FROM customers",value:a,onInput:d=>s(d.currentTarget.value)})]}),r("label",{children:["in the hour before ",r("input",{type:"datetime-local",step:"1",value:i,
onInput:d=>l(d.currentTarget.value)})]}),r("button",{class:"plain",children:"Find"}),r("button",{type:"button",class:"plain",disabled:!i,onClick:()=>p(Cs(Date.parse(
i))),children:"Use this time"})]}),n&&r("p",{class:"error",role:"alert",children:n}),!e&&!n&&r("p",{class:"soft delayed",children:"Loading\u2026"}),e&&f.length===
0&&r("p",{class:"soft",children:"No matching statements in that hour."}),e?.gaps.map(({message:d})=>r("p",{class:"warn",children:["Warning: ",d]})),f.length>1&&
r(sl,{entries:f,restorePoint:c,setRestorePoint:m}),f.length>0&&r("ol",{class:"entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[f.toReversed().
map(d=>r("li",{children:[r("span",{class:"num",children:Se(Date.parse(d.time))}),r("code",{children:[d.has_error&&r("b",{class:"failed",children:"Returned an er\
ror"})," ",d.text]}),r("button",{"aria-pressed":c?.at===Ts(d).at,onClick:()=>p(Ts(d)),children:"Before this\u2026"})]})),e?.has_more&&r("li",{class:"soft",children:"\
There are older entries. Narrow the search or choose an earlier time."})]}),c&&r(il,{restorePoint:c})]})}async function Rs(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");if(t[0]===31&&t[1]===139)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(new TextDecoder().decode(t)==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error(
"This is neither a SQLite file nor SQL text.");return"SQL text"}var $r=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function Ps(e,t,n,o,a){return new Promise(
(s,i)=>{let l=new XMLHttpRequest;l.open("POST",ue(n)),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader(
"x-quorlite-console","1");for(let[c,p]of Object.entries(rr()))l.setRequestHeader(c,p);l.upload.onprogress=({loaded:c,total:p})=>o({sent:c,total:p,isSent:!1}),l.
upload.onload=()=>o({sent:e.size,total:e.size,isSent:!0}),l.onerror=()=>i(new Error("The connection to the node was lost. Check whether the data was restored be\
fore you retry.")),l.onabort=()=>i(new Error("Upload canceled. The database was not changed.")),l.onload=()=>{let c=l.responseText.trim();if(l.status<200||l.status>
299)return i(new Error(c||`The node returned HTTP ${l.status}.`));let p=ll(c);return p?i(new Error(p)):s()},a.addEventListener("abort",()=>l.abort()),l.send(e)})}
function ll(e){if(!e)return;let{error:t,results:n=[]}=JSON.parse(e);return t??n.find(o=>o.error)?.error}function cl(e){let t=P.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`Start each node with -auto-backup FILE, and t\
he leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. Alternatively, run the command below from cro\
n.${t?` The last backup was taken from this node at ${Ze(Date.parse(t))}.`:""}`};let n=Mo(e.upload_destination??""),o=e.upload_interval??"",a=`The leader upload\
s a backup to ${n} every ${Q(qn(o))}.`,{archive:s}=e;if(s?.last_error)return{level:"warn",title:`The log archive is behind${s.recoverable_until?`: it ends at ${Ze(
Date.parse(s.recoverable_until))}`:""}.`,text:`${s.last_error}. ${a}`};if(s?.recoverable_until){let u=(Date.now()-Date.parse(s.recoverable_until))/1e3;return{level:"",
title:"Point-in-time recovery is available.",text:`You can restore to any time up to ${Q(u)} ago. The leader archives every write to ${n}.`}}let i=Date.parse(e.
last_upload_time??"");if(e.last_error)return{level:"warn",title:`The last backup failed${i>0?`; the last successful backup was at ${Ze(i)}`:""}.`,text:`${e.last_error}\
. ${a}`};if(!(i>0))return{level:ge.value?"warn":"",title:ge.value?"No backup has been taken yet.":"Backups are taken by the leader.",text:a};let l=(Date.now()-i)/
1e3,c=(P.value?.store.raft?.applied_index??0)-Number(e.last_index??0),p=c>0?`${q(c,"log entry has","log entries have")} been written since the last backup.`:"No\
thing has been written since the last backup.";return{level:e.overdue?"warn":"",title:`Backed up ${Q(l)} ago.`,text:`${a} ${p}`}}var Ls=[{format:"file",name:"SQ\
Lite file",query:""},{format:"vacuum",name:"SQLite file, vacuumed",query:"vacuum"},{format:"delete",name:"SQLite file in DELETE journal mode",query:"fmt=delete"},
{format:"sql",name:"SQL text",query:"fmt=sql"}];function ul(){let[e,t]=v("file"),[n,o]=v({gzip:!1,local:!1}),[a,s]=v([]),i=(Ye.value?.get("quorlite_database_byt\
es")??0)+(Ye.value?.get("quorlite_wal_bytes")??0),l={file:i?`${se(i)}, as stored on disk`:"as stored on disk",vacuum:"smaller; needs disk space for a second cop\
y on the node",delete:"can be opened from a read-only directory",sql:"all or selected tables"},c=[Ls.find(m=>m.format===e)?.query,n.gzip&&"compress",n.local&&"n\
oleader",e==="sql"&&a.length>0&&`tables=${a.map(encodeURIComponent).join()}`].filter(Boolean),p=`backup.${e==="sql"?"sql":"sqlite3"}${n.gzip?".gz":""}`,u=`/db/b\
ackup${c.length?`?${c.join("&")}`:""}`;return r("section",{children:[r("h2",{children:"Download"}),Ls.map(({format:m,name:f})=>r("label",{class:"choice",children:[
r("input",{type:"radio",name:"form",checked:m===e,onChange:()=>t(m)}),r("b",{children:f}),r("span",{children:l[m]})]})),e==="sql"&&r("fieldset",{class:"tables",
children:[r("legend",{children:"Only these tables"}),(H.value?.tables??[]).filter(m=>m.type==="table").map(({name:m})=>r("label",{children:[r("input",{type:"che\
ckbox",checked:a.includes(m),onChange:f=>s(f.currentTarget.checked?[...a,m]:a.filter(d=>d!==m))})," ",m]}))]}),r("label",{class:"choice",children:[r("input",{type:"\
checkbox",checked:n.gzip,onChange:m=>o({...n,gzip:m.currentTarget.checked})}),r("b",{children:"gzip"}),r("span",{children:"decompress the file before you restor\
e it"})]}),r("label",{class:"choice",children:[r("input",{type:"checkbox",checked:n.local,onChange:m=>o({...n,local:m.currentTarget.checked})}),r("b",{children:"\
From this node"}),r("span",{children:"bypasses the leader; may be missing the latest writes"})]}),r("p",{children:r("a",{class:"button",href:ue(u),download:p,children:"\
Download"})})]})}function dl({upload:e,cancel:t}){let{file:n,kind:o,startedAt:a,progress:s}=e,i=(Date.now()-a)/1e3,l=s.sent>0?i*(s.total-s.sent)/s.sent:0;return r(
"div",{class:"upload",role:"status",children:[r("p",{children:[r("b",{children:n.name})," ",r("span",{class:"soft",children:o})]}),r("progress",{max:s.total||1,
value:s.sent,"aria-label":"Upload progress"}),r("p",{class:"num soft",children:[s.isSent?`Uploaded ${se(s.total)}. Validating\u2026`:`${se(s.sent)} of ${se(s.total)}\
, about ${Q(l)} left`,!s.isSent&&r("button",{onClick:t,children:"Cancel"})]})]})}function pl(){let[e,t]=v(null),[n,o]=v(""),[a,s]=v(!1),i=A(null),l=A(null),c=I.
value.length,p=async(f,d)=>{let g=Date.now();l.current=new AbortController;let h=b=>t({file:f,kind:d,startedAt:g,progress:b});h({sent:0,total:f.size,isSent:!1});
try{await Ps(f,d,$r(d,c),h,l.current.signal),X(d==="SQL text"?`Executed ${f.name}.`:`Restored the database from ${f.name}.`),location.hash="data"}catch(b){o(b.message)}
t(null)},u=async f=>{if(o(""),!!f)try{let d=await Rs(f),g=c===1?"this node":c?`all ${c} nodes`:"all nodes";Z.value={title:d==="SQL text"?`Run ${f.name}?`:`Repla\
ce the database with ${f.name}?`,lines:[d==="SQL text"?`The script runs atomically on ${g}. The tables that it creates must not exist yet.`:`All current data wi\
ll be overwritten on ${g}.`,...d==="SQLite file"?["If there is a -wal or -journal file next to this file, upload a copy made with the .backup command of sqlite3\
 instead."]:[],r(w,{children:[r("a",{href:ue("/db/backup"),download:"before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{
method:"POST",path:$r(d,c),body:`@${f.name}`},confirmLabel:d==="SQL text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{p(f,d)}}}catch(d){
o(d.message)}};return r("section",{children:[r("h2",{children:"Restore from a file"}),e?r(dl,{upload:e,cancel:()=>l.current?.abort()}):r("div",{class:`upload dr\
op ${a?"over":""}`,onDragOver:f=>(f.preventDefault(),s(!0)),onDragLeave:()=>s(!1),onDrop:f=>{f.preventDefault(),s(!1),u(f.dataTransfer?.files[0])},children:[r("\
p",{children:[r("span",{class:"soft",children:"Drop a SQLite file or SQL text here."}),r("button",{class:"plain",onClick:()=>i.current?.click(),children:"Choose\
 a file\u2026"})]}),r("input",{ref:i,type:"file",hidden:!0,"aria-label":"File to load",onChange:f=>{u(f.currentTarget.files?.[0]),f.currentTarget.value=""}})]}),
n&&r("p",{class:"error",role:"alert",children:n}),r("p",{class:"soft",children:["Nothing changes until the file is fully uploaded and validated. It then replace\
s the database on ",c===1?"this node":c?`all ${S(c)} nodes`:"all nodes","."]})]})}function Ns(){N(()=>{ae()},[]);let e=cl(P.value?.auto_backups),t=`quorlite bac\
kup download backup.sqlite3 --host ${ue("/").slice(0,-1)}`;return r("section",{class:"page backup",children:[r("div",{class:`headline ${e.level}`,children:r("di\
v",{role:"status",children:[r("h1",{children:P.value?e.title:"Backup"}),r("p",{children:P.value&&e.text}),P.value&&!P.value.auto_backups&&r("p",{class:"command",
children:[r("code",{children:t}),r("button",{onClick:()=>V(t),children:"Copy"})]})]})}),!M.value&&P.value?.auto_backups&&r(ks,{}),!M.value&&P.value?.auto_backups&&
C("backup")&&r($s,{}),!M.value&&r("div",{class:"pair",children:[C("backup")?r(ul,{}):r("p",{class:"soft",children:"Downloading backups requires the backup permi\
ssion."}),C("load")?r(pl,{}):r("p",{class:"soft",children:"Restoring the database requires the load permission."})]})]})}var Rr=y(null),fl=40,Ms=6;function ml(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function hl(e,t,n){
let o=he-e.length;return e.map((a,s)=>{if(Number.isNaN(a))return"";let i=s>0&&!Number.isNaN(e[s-1]);return`${i?"L":"M"}${t(o+s).toFixed(1)} ${n(a).toFixed(1)}${i?
"":"h.1"}`}).join("")}function at({title:e,unit:t,lines:n,format:o=S,minScale:a=1,placeholder:s}){let i=A(null),[l,c]=v({width:400,height:116});ce(()=>{let E=()=>{
let ne=i.current?.querySelector("svg")?.getBoundingClientRect();ne?.width&&c({width:ne.width,height:ne.height})},K=new ResizeObserver(E);return i.current&&K.observe(
i.current),E(),()=>K.disconnect()},[]);let{width:p,height:u}=l,[m,f]=[p-fl,u-20],d=ml(Math.max(a*.98,...n.flatMap(E=>E.points.filter(K=>!Number.isNaN(K))))),g=E=>E/
(he-1)*m,h=E=>f-E/d*(f-Ms),b=Rr.value,_=E=>E.points[b===null?E.points.length-1:b-(he-E.points.length)]??NaN,T=E=>!Number.isNaN(_(E))||n.every(K=>Number.isNaN(_(
K))),O=E=>E===n.length-1?"c1":"c2",L=E=>{let K=i.current?.getBoundingClientRect();K&&(Rr.value=Math.min(he-1,Math.max(0,Math.round((E.clientX-K.left)/m*(he-1)))))},
B=b===null?"now":`${Math.round((he-1-b)*ut/60)} min ago`;return r("figure",{class:"chart",ref:i,onPointerMove:L,onPointerLeave:()=>Rr.value=null,children:[r("fi\
gcaption",{children:[r("b",{children:e}),!s&&n.map((E,K)=>T(E)&&r("span",{class:`key ${O(K)} ${n.length===1?"only":""}`,children:[E.name," ",r("em",{children:Number.
isNaN(_(E))?"\u2013":o(_(E))})," ",t]}))]}),s?r("p",{class:"placeholder soft",children:s}):null,r("svg",{role:"img","aria-label":`${e}, last 15 minutes`,children:[
[0,.5,1].map(E=>r("line",{x1:"0",x2:m,y1:Math.round(h(d*E)),y2:Math.round(h(d*E))})),!s&&[.5,1].map(E=>r("text",{x:p,y:Math.round(h(d*E))+4,"text-anchor":"end",
children:o(d*E)})),!s&&n.map((E,K)=>r("path",{class:O(K),d:hl(E.points,g,h)})),b!==null&&!s&&r("line",{class:"cursor",x1:g(b),x2:g(b),y1:Ms,y2:f}),r("text",{class:"\
time",x:"0",y:u-4,children:"15 min ago"}),r("text",{class:"time",x:m,y:u-4,"text-anchor":"end",children:B})]})]})}var As="application/json";function zt(e,t){let{method:n,path:o,type:a,body:s}=e.request,i=async()=>{await te(o,{method:n,headers:a?{"content-type":a}:{},body:s}),
X(t),await Po()};Z.value={...e,run:i}}function qs({id:e}){zt({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No w\
rites are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:As,body:JSON.stringify({id:e})},confirmLabel:"Transfer\
 leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function gl(e){if(!e.voter)return"This node is a read replica, so the quorum is not\
 affected.";let t=I.value.filter(i=>i.voter&&i.id!==e.id),n=t.filter(i=>i.reachable).length,o=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the o\
nly voter. The cluster would no longer accept writes.";if(n<o)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum and\
 no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let a=n-o,s=`${t.length} voters will remain`;return a===
0?`${s}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${s}, and ${a} of them can fail without losing the quorum.`}function Os(e){
let{id:t}=e;zt({title:`Remove ${t} from the cluster?`,lines:[gl(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:As,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function Dn(){zt({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A node that diverges from the majority is quaranti\
ned and resyncs automatically."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"Consistency check \
started.")}function In(){zt({title:`Take a snapshot on ${R.value}?`,lines:[`${R.value} truncates its log up to index ${S(Pt.value)}, but keeps some trailing ent\
ries for slow followers.`,"A follower that is further behind has to download a full snapshot."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Take snap\
shot",kind:"main",permission:"snapshot"},`Snapshot taken on ${R.value}.`)}function Ds(){zt({title:`Resync ${R.value}?`,lines:[`${R.value} stops serving requests\
 until it has downloaded the database from ${J.value}.`,"Use this if you know that this node's data is corrupt or has diverged."],request:{method:"POST",path:"/\
quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${R.value} is resyncing.`)}var bl=5.2,Pr=10,Jt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/Pr))/bl).toFixed(4)})`,qe=(e,t="")=>`${e.api_addr??""}/console/${t}`,vl=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function _l(e){return e.reachable?e.quarantine?"quarantined":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unr\
eachable"}function yl({member:e,lag:t}){let n=_l(e);return r("div",{class:"track",role:"cell",children:[(t??0)>Pr&&r("i",{class:`gap ${n==="unreachable"?"unreac\
hable":""}`,style:{left:Jt(t??0)}}),r("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Jt(t??0)}})]})}function wl({member:e}){return e.reachable?e.quarantine?
r("span",{class:"state",children:"quarantined"}):e.leader?r(w,{children:"leader"}):e.id===R.value&&P.value?.store.raft?.state==="Candidate"?r(w,{children:"candi\
date"}):r(w,{children:e.catching_up?"joining as voter":e.voter?"voter":"read replica"}):r("span",{class:"state",children:"unreachable"})}function xl(e){let t=Rt.
get(e.id);if(!t)return"";let n=`since ${new Date(t.since).toLocaleTimeString([],{hour:"2-digit",minute:"2-digit",hour12:!1})}`;return e.quarantine?`${e.quarantine.
replace(/\.$/,"")}, ${n}. The node ${e.voter?"still votes, but ":""}serves no reads until it has resynced. If this happens again, check its disk and memory.`:`${/refused/i.
test(e.error??"")?"Connection refused":"No response"} ${n}. Restart the node, and it will catch up automatically.${J.value?" Remove it only if the machine is pe\
rmanently lost.":""}`}function Sl(e){let t=e.reachable&&e.id!==R.value?[{name:"Open console",href:qe(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&J.
value&&C("leader-ops");return[...t,...n?[{name:"Make leader\u2026",run:()=>qs(e)}]:[],...e.id===R.value&&!e.leader&&C("load")?[{name:"Resync\u2026",red:!0,run:Ds}]:
[],...C("remove")&&J.value?[{name:"Remove\u2026",red:!0,run:()=>Os(e)}]:[]]}function kl({member:e,gridRow:t}){let n=Lt(e),o=(n??0)>Cr,a=n!==void 0&&e.reachable&&
!e.quarantine&&!M.value,s=o?_n(e.id):void 0,i=e.reachable?e.quarantine?"warn":"":"critical",l=xl(e),c=M.value?[]:Sl(e);return r("div",{class:`node ${i} ${(n??0)>
Pr?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[r("b",{class:"name",role:"cell",children:[e.id,e.id===R.value&&r("span",{class:"faint",children:" thi\
s node"})]}),r("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:r(wl,{member:e})}),r("span",{class:"address",role:"cell",children:e.api_addr?r(
"a",{href:qe(e),children:vl(e)}):r("span",{class:"faint",children:"\u2013"})}),r(yl,{member:e,lag:n}),r("span",{role:"cell",class:"behind num",children:[s!==void 0&&
r("span",{class:"soft",children:[Q(s)," left"]}),(n??0)>=100?S(n??0):r("span",{class:"faint",children:a?"up to date":"unknown"})]}),r("span",{role:"cell",class:"\
time num",children:e.id!==R.value&&e.time!==void 0?pt(e.time):"\u2013"}),r("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,"")||"\u2013"}),
r("span",{role:"cell",class:"more-cell",children:c.length>0&&r(Ae,{label:`Actions for ${e.id}`,class:"icon",actions:()=>c,children:r(Cn,{})})}),l&&r("p",{class:"\
reason",role:"cell",children:l})]})}var Tl=[[1e4,"10,000"],[1e3,"1,000"],[100,"100"]];function Is(){let e=P.value?.store.raft?.purged_index??0,t=Pt.value-e,n=e>
0&&t>2e4;return r("div",{class:"nodes",role:"table","aria-label":"Nodes",children:[r("div",{class:"head",role:"row",style:{gridRow:1},children:[r("span",{role:"\
columnheader",children:"Node"}),r("span",{role:"columnheader",children:"Role"}),r("span",{role:"columnheader",children:"Console"}),r("div",{class:"track scale",
role:"columnheader",children:[n&&r("span",{class:"old",style:{right:`calc(100% - ${Jt(t)} + 8px)`},children:"needs a snapshot"}),Tl.map(([o,a])=>r("span",{style:{
left:Jt(o)},children:a})),r("span",{class:"last",children:"entries behind"})]}),r("span",{role:"columnheader",class:"num",children:"Lag"}),r("span",{role:"colum\
nheader",class:"num",children:"Latency"}),r("span",{role:"columnheader",class:"num",children:"Version"}),r("span",{role:"columnheader",children:r("span",{class:"\
sr-only",children:"Actions"})})]}),r("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${I.value.length+2}`},children:e>0&&r("i",{style:{width:Jt(t)}})}),
I.value.map((o,a)=>r(kl,{member:o,gridRow:a+2},o.id))]})}function Un(){return Ss({localId:R.value,leader:J.value,members:I.value,offlineSince:M.value,isStatusDenied:Ie.value,problems:ir.value,lagOf:Lt,catchUpSeconds:_n})}
function Lr(){let e=I.value.filter(t=>t.id!==R.value&&t.reachable&&t.api_addr);return e.length===0?null:r(w,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>r(w,{children:[n>0&&", ",r("a",{href:qe(t,location.hash),children:t.id})]})),"."]})}function El(){let e=Un(),t=P.value?.store.open&&!M.value,n=`quorlited\
 -node-id n2 -join ${P.value?.store.addr} data2`,o=I.value.length===1&&!e.level;return r("div",{class:`headline ${e.level} ${P.value?"":"delayed"}`,children:[r(
"div",{role:"status",children:[r("h1",{children:e.title}),r("p",{children:[e.text,e.showOtherConsoles&&r(Lr,{})]}),e.otherProblems?.map(({level:a,title:s,text:i})=>r(
"p",{children:[r("b",{class:a,children:s})," ",i]})),t&&P.value?.store.jobs?.map(a=>r("p",{children:xs(a)})),o&&r("p",{class:"command",children:[r("code",{children:n}),
r("button",{onClick:()=>V(n),children:"Copy"})]})]}),t&&J.value&&r("div",{class:"actions",children:C("snapshot")&&r(w,{children:[r("button",{class:"plain",onClick:Dn,
children:"Check consistency\u2026"}),r("button",{class:"plain",onClick:In,children:"Take snapshot\u2026"})]})})]})}var Cl=e=>e<10?e.toFixed(1):S(e);function Us(e){
let[t,n]=e>=1e9?["GB",1e9]:["MB",1e6];return{unit:t,format:o=>(o/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function $l(){let e=Qe.value,t=c=>e.map(c),n=(...c)=>Math.max(
0,...e.flatMap(p=>c.map(u=>u(p))).filter(p=>p>0)),o=[...new Set(e.flatMap(c=>Object.keys(c.lag)))].sort(),a=Us(n(c=>c.database,c=>c.log)),s=Us(n(c=>c.memory)),i=I.
value.find(c=>c.leader),l=ge.value?null:i?r(w,{children:["Measured on ",r("a",{href:qe(i),children:"the leader"})]}):"Measured on the leader";return r("div",{class:"\
charts",children:[r(at,{title:"Writes",unit:"/s",lines:[{points:t(c=>c.writes)}],minScale:10}),r(at,{title:"Reads",unit:"/s",lines:[{points:t(c=>c.reads)}],minScale:10}),
r(at,{title:"Write latency",unit:"ms",lines:[{name:"p50",points:t(c=>c.p50)},{name:"p99",points:t(c=>c.p99)}],format:Cl,minScale:5,placeholder:l}),r(at,{title:"\
Replication lag",unit:"entries",lines:(o.length?o:[""]).map(c=>({name:c||R.value,points:t(p=>p.lag[c]??NaN)})),minScale:100}),r(at,{title:"Disk",unit:a.unit,lines:[
{name:"log",points:t(c=>c.log)},{name:"database",points:t(c=>c.database)}],format:a.format,minScale:1e6}),r(at,{title:"Memory",unit:s.unit,lines:[{points:t(c=>c.
memory)}],format:s.format,minScale:1e6})]})}function Rl(){let[e,t]=[lr.value,Ye.value],n=ge.value&&e&&t&&e!==t?To(e,t):[],o=n.reduce((s,i)=>s+i.ms,0);if(o===0)return null;
let a=s=>s<10?s.toFixed(2):S(s);return r("div",{class:"stages",children:[r("h2",{children:["An average write takes ",a(o)," ms"]}),r("ol",{children:n.map((s,i)=>r(
"li",{class:`s${i} ${s.ms<o*.08?"small":""}`,style:{flex:`${s.ms/o} 0 0`},title:`${a(s.ms)} ms ${s.name}`,children:[r("b",{children:a(s.ms)})," ",s.name]}))})]})}
var Bs=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.
entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,
...e.build,...e.node})]];function Pl({tree:e}){let t=[],n=(o,a)=>{if(a!==null&&typeof a=="object"&&!Array.isArray(a))for(let[s,i]of Object.entries(a))n(o?`${o}.${s}`:
s,i);else t.push([o,typeof a=="string"?a:JSON.stringify(a)])};return n("",e),r("dl",{children:t.map(([o,a])=>r("div",{children:[r("dt",{children:o}),r("dd",{children:a||
"\u2013"})]}))})}function Ll(){let[e,t]=v(""),n=P.value;if(!n)return null;let o=JSON.stringify(n,null,2),a=Bs.find(([s])=>s===e);return r("section",{class:"more",
children:[r("p",{children:[r("span",{class:"faint",children:["Details for ",R.value]}),[...Bs.map(([s])=>s),"Status as JSON"].map(s=>r("button",{class:"link","a\
ria-expanded":e===s,onClick:()=>t(e===s?"":s),children:s}))]}),a&&r(Pl,{tree:a[1](n)}),e==="Status as JSON"&&r(w,{children:[r("button",{class:"plain",onClick:()=>V(
o),children:"Copy"}),r("pre",{tabIndex:0,children:o})]})]})}function Hs(e,{percent:t,seconds_left:n}){return`${e} ${t}% done${n===null?"":`, about ${Q(n)} left`}`}
function Nl(){let{verification:e,hashing:t}=P.value?.store.divergence??{},n=t?` \xB7 ${Hs("hashing",t)}`:"";return e?.running?` \xB7 ${Hs("consistency check",e.
running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 consistency checked ${Q(e.age_seconds)} ago${n}`:n}function Fs(){let e=P.
value,t=e?.store.raft;return r("section",{class:`page cluster ${M.value?"stale":""}`,children:[r(El,{}),e?.store.open&&r(w,{children:[r(Is,{}),r("div",{class:"p\
art",children:[r("h2",{children:R.value}),r("span",{class:"soft",children:["up ",Q(qn(e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft ",e.store.addr,
" \xB7 term ",t?.term,Nl()]})]}),r($l,{}),r(Rl,{}),r(Ll,{})]})]})}var Qt=200,_e=y({}),Ml=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function vt(e){if(e.type!=="table")return[];let t=ur(
e),n=t.map(s=>e.columns.find(i=>i.name===s));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(s=>s?.notNull)?t.map(ee):[Ml(e)]}function Yt(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?He(e):e instanceof de&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function Ks(e,t,n,o){let a=vt(
e),s=e.columns.map(_=>ee(_.name)),i=n?.direction==="newer",l=[],c=t.trim()?[`(${t}
)`]:[],p=_=>_.length===1?_[0]:`(${_.join(", ")})`;n&&a.length&&c.push(`${p(a)} ${i?">":"<"} ${p(n.key.map(_=>Yt(_,l)))}`);let u=a.length?` ORDER BY ${a.map(_=>`${_}\
 ${i?"ASC":"DESC"}`).join(", ")}`:"",m=c.length?` WHERE ${c.join(" AND ")}`:"",f=`SELECT ${[...a,...s].join(", ")} FROM ${ee(e.name)}${m}${u} LIMIT ${Qt+1}`,[d]=await nt(
[{sql:f,values:l}],`&level=${o}`),g=(d?.rows??[]).map(_=>({key:_.slice(0,a.length),cells:_.slice(a.length)})),h=g.length>Qt,b=g.slice(0,Qt);return i&&b.reverse(),
{rows:b,hasNewer:i?h:n!==null,hasOlder:a.length>0&&(i||h)}}async function _t(e,t="",n=""){let o=t.trim()?` WHERE (${t}
)`:"",a=`&level=none${n&&`&db_timeout=${n}`}`,i=(await nt([{sql:`SELECT count(*) FROM ${ee(e.name)}${o}`}],a).catch(()=>[]))[0]?.rows[0]?.[0]??null;return rt(i)?
Number(i):null}var ye=y(new Map),Nr=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${be(n)}`)]),yt=(e,t)=>ye.value.get(Nr(e,t)),Hn=e=>[...ye.value.values()].filter(
t=>t.table.name===e.name);function js(e){let t=new Map(ye.value),n=Nr(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),ye.value=t}function Mr(e,t,n,o){
let a=yt(e,t),s=new Map(a?.changes);He(o)===He(t.cells[n]??null)?s.delete(n):s.set(n,o),js({table:e,row:t,changes:s,isDeleted:!1})}function Vs(e,t){js({table:e,
row:t,changes:new Map,isDeleted:!yt(e,t)?.isDeleted})}function Ar(e){let t=new Map(ye.value);for(let n of e)t.delete(Nr(n.table,n.row));ye.value=t}function qr(e,t,n){
let o=yt(e,t)?.changes;return o?.has(n)?o.get(n)??null:t.cells[n]??null}function Ws({table:e,row:t,changes:n,isDeleted:o},a=Yt){let s=[],i=h=>ee(e.columns[h]?.name??
""),l=[...n].map(([h,b])=>`${i(h)} = ${a(b,s)}`),c=vt(e),p=c.map((h,b)=>`${h} = ${a(t.key[b]??null,s)}`),f=(o||!e.columns.some(h=>h.key>0)||c.some(h=>/^(_?rowid_?|oid)$/.
test(h))?e.columns.map((h,b)=>b):[...n.keys()]).filter(h=>!c.includes(i(h))).map(h=>`${i(h)} IS ${a(t.cells[h]??null,s)}`),d=[...p,...f].join(" AND ");return{sql:o?
`DELETE FROM ${ee(e.name)} WHERE ${d}`:`UPDATE ${ee(e.name)} SET ${l.join(", ")} WHERE ${d}`,values:s}}var Or=e=>Ws(e,He).sql,Bn={text:"",key:""};async function Gs(e){
let t=e.map(i=>Ws(i)),n=e.map(Or).join(";");Bn.text!==n&&(Bn={text:n,key:Ue()});let o=await Ne("/db/execute",t,()=>!0,{headers:{"idempotency-key":Bn.key}});if(o.
code==="outcome_unknown")throw new Error("The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.");let a=o.error??
o.results.find(i=>i.error)?.error;if(Bn={text:"",key:""},a)throw new Error(`${a}
No changes were saved.`);let s=e.filter((i,l)=>!o.results[l]?.rows_affected);return Ar(e),{index:o.index,savedCount:e.length-s.length,conflicts:s}}addEventListener(
"beforeunload",e=>{ye.value.size>0&&e.preventDefault()});var Te=(e,t="")=>`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`,zs=2,Fn=104,Al=[8,175];function Js({slot:e,isAbove:t,related:n,isCentered:o}){
let a=o?92:Al[e]??0,s=a+Fn/2+.5,i=o?s:e===0?116.5:171.5,[l,c,p]=t?[30,51,70]:[141,117,100],u=e===1&&!o,m=f=>f.length>14?`${f.slice(0,13)}\u2026`:f;return r("a",
{href:Te(n.table),children:[r("path",{d:`M${s} ${l}V${c}H${i}V${p}`}),r("circle",{cx:t?s:i,cy:t?30.5:100.5,r:"3"}),r("rect",{x:a+.5,y:t?.5:141.5,width:Fn,height:"\
26",rx:"3"}),r("text",{x:a+Fn/2,y:t?18:159,"text-anchor":"middle",children:m(n.table)}),r("text",{class:"on",x:u?s-4:s+4,y:t?46:134,"text-anchor":u?"end":"start",
children:m(n.on)})]})}function ql({table:e}){let t=e.foreignKeys.map(i=>({table:i.table,on:i.from.join(", ")})),n=i=>i.table.toLowerCase()===e.name.toLowerCase(),
o=(H.value?.tables??[]).flatMap(i=>i===e?[]:i.foreignKeys.filter(n).map(l=>({table:i.name,on:l.from.join(", ")})));if(t.length+o.length===0)return r("p",{class:"\
soft first",children:"None."});if(t.length>zs||o.length>zs)return r("ul",{class:"columns two",children:[t.map(i=>r("li",{children:[r("b",{children:i.on}),r("spa\
n",{children:["\u2192 ",r("a",{href:Te(i.table),children:i.table})]})]})),o.map(i=>r("li",{children:[r("b",{children:r("a",{href:Te(i.table),children:i.table})}),
r("span",{children:[i.on," \u2192 this table"]})]}))]});let[a,s]=[t.length?0:62,(o.length?168:98)-(t.length?0:62)];return r("svg",{class:"relations",viewBox:`0 ${a}\
 288 ${s}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((i,l)=>r(Js,{slot:l,isAbove:!0,related:i,isCentered:t.length===1})),o.map((i,l)=>r(
Js,{slot:l,isAbove:!1,related:i,isCentered:o.length===1})),r("g",{class:"here",children:[r("rect",{x:"92.5",y:"70.5",width:Fn,height:"26",rx:"3"}),r("text",{x:"\
144",y:"88","text-anchor":"middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function Qs({table:e}){let[t,n]=v(!1),o=s=>{let i=e.columns.
find(u=>u.name===s),l=e.foreignKeys.find(u=>u.from.includes(s)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.length===1&&u.columns[0]===s&&!i?.key);return[
...[i?.key&&"primary key",i?.notNull&&!i.key&&"not null",c&&"unique",i?.generated&&"generated",i?.default&&`default ${i.default}`].filter(Boolean),l&&`\u2192 ${l.
table}`].filter(Boolean).join(", ")},a=e.indexes.filter(s=>s.isExplicit);return r("aside",{class:"structure","aria-label":`Structure of ${e.name}`,tabIndex:0,children:[
r("h2",{children:"Foreign keys"}),r(ql,{table:e}),r("h2",{children:"Columns"}),r("ul",{class:"columns",children:e.columns.map(s=>r("li",{children:[r("b",{title:s.
name,children:s.name}),r("span",{children:s.type}),r("span",{title:o(s.name),children:o(s.name)})]}))}),a.length>0&&r("h2",{children:"Indexes"}),r("ul",{class:"\
columns two",children:a.map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:[s.columns.join(", "),s.unique&&", unique"]})]}))}),e.
triggers.length>0&&r("h2",{children:"Triggers"}),r("ul",{class:"columns two",children:e.triggers.map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),
r("span",{title:s.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(s.sql)?.[0].toLowerCase()??""})]}))}),r("p",{children:r(
"button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&r(w,{children:[r("pre",{class:"create",children:e.
sql}),r("button",{class:"plain",onClick:()=>V(e.sql),children:"Copy"})]})]})}var Ol=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function Ys({table:e,close:t}){let[n,o]=v({}),[a,s]=v(""),i=A(Ue()),l=e.
columns.filter(p=>!p.generated),c=async()=>{let p=l.filter(d=>n[d.name]),u=[],m=p.map(d=>{let g=n[d.name]??"";return Yt(/char|clob|text/.test(d.type)?g:mt(g),u)}),
f=p.length?`(${p.map(d=>ee(d.name)).join(", ")}) VALUES (${m.join(", ")})`:"DEFAULT VALUES";try{let d=await Ne("/db/execute",[{sql:`INSERT INTO ${ee(e.name)} ${f}`,
values:u}],()=>!0,{headers:{"idempotency-key":i.current}});d.code!=="outcome_unknown"&&(i.current=Ue());let g=d.error??d.results[0]?.error;if(g)throw new Error(
g);X(`1 row inserted at log index ${S(d.index)}.`),t(!0)}catch(d){s(d.message)}};return r(Be,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[r("h2",{children:["Insert a row into ",e.name]}),r("form",{onSubmit:p=>(p.preventDefault(),void c()),children:[r("div",{class:"fields",children:l.map(
(p,u)=>r("label",{children:[r("code",{children:p.name}),r("span",{class:"faint",children:p.type}),r("input",{autofocus:u===0,value:n[p.name]??"",placeholder:Ol(
p),autocomplete:"off",spellcheck:!1,onInput:m=>{o({...n,[p.name]:m.currentTarget.value}),i.current=Ue()}})]}))}),a&&r("p",{class:"error",role:"alert",children:a}),
r("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),r("button",{class:"write",children:"Insert row"})]})]})}var Dl={rows:[],hasNewer:!1,hasOlder:!1},Il=64*1024,Ul=(e,t,n,o)=>{let a=e.columns[t]?.type??"";return(/char|clob|text/.test(a)||a===""&&typeof o=="string")&&!(o instanceof
Uint8Array)?n:mt(n)};function Xs(e,t,n){let o=`DROP ${e.toUpperCase()} ${ee(t)}`,a=et([tt(),{sql:o}]);Z.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The t\
able and ${n?`its ${q(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?En():[],"You can get it back only by rest\
oring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:a},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
permission:"execute",run:async()=>{let s=await Ne("/db/execute",[{sql:o}],()=>!0),i=s.error??s.results[0]?.error;if(i)throw new Error(i);X(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await ae()}}}function Bl({grid:e,editing:t,onDone:n}){let o=A(null),a=e.cellBox(t.row,t.column);if(ce(()=>o.current?.select(),[]),
!a)return null;let s=i=>{i.stopPropagation(),i.key==="Escape"&&n(null),i.key==="Enter"&&!i.isComposing&&n(o.current?.value??"")};return r("input",{ref:o,class:"\
cell-field mono","aria-label":"New value",style:{left:`${a.left}px`,top:`${a.top}px`,width:`${Math.max(120,a.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:s,
onBlur:i=>n(i.currentTarget.value===t.text?null:i.currentTarget.value)})}function Hl({table:e,onSaved:t}){let[n,o]=v({busy:!1,error:""}),a=Hn(e),s=cn(async()=>{
o({busy:!0,error:""});try{let u=await Gs(Hn(e));o({busy:!1,error:""}),u.savedCount&&X(`${q(u.savedCount,"row")} changed at log index ${S(u.index)}.`),t(u.conflicts)}catch(u){
o({busy:!1,error:u.message})}},[e,t]);if(N(()=>{let u=m=>{(m.ctrlKey||m.metaKey)&&m.key==="Enter"&&Hn(e).length&&!document.querySelector("dialog[open]")&&s()};return addEventListener(
"keydown",u),()=>removeEventListener("keydown",u)},[s]),a.length===0)return null;let i=a.reduce((u,m)=>u+m.changes.size,0),l=a.filter(u=>u.isDeleted).length,c=[
i>0&&`${q(i,"cell")} changed`,l>0&&`${q(l,"row")} deleted`].filter(Boolean).join(", "),p=Xe.value||M.value!==null;return r("section",{class:"pending","aria-labe\
l":"Unsaved changes",children:[r("header",{children:[r("b",{children:[c," (unsaved)"]}),r("span",{class:"grow"}),r("button",{onClick:()=>Ar(a),children:"Discard"}),
r("button",{class:"write",disabled:n.busy||p,onClick:s,children:[n.busy?"Saving\u2026":`Save ${q(a.length,"row")}`," ",r("kbd",{children:"Ctrl \u21B5"})]})]}),r(
"pre",{tabIndex:0,children:Go(a.map(u=>`${Or(u)};`).join(`
`)).map((u,m)=>m%2===0?u:u.startsWith("'")?r("i",{children:u}):r("b",{children:u}))}),n.error&&r("p",{class:"error",role:"alert",children:n.error}),r("p",{children:p?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function Fl({table:e,onInserted:t,filter:n}){let[o,a]=v(!1),s=_e.value[e.name],i=C("execute"),l=e.type==="view"?"view":"table",c=[{name:"C\
opy CREATE statement",run:()=>{V(e.sql)}},...i?e.indexes.filter(u=>u.isExplicit).map(u=>({name:`Drop index ${u.name}\u2026`,red:!0,run:()=>Xs("index",u.name,null)})):
[],...i?[{name:`Drop ${l}\u2026`,red:!0,run:()=>Xs(l,e.name,s)}]:[]],p=()=>bt(`SELECT ${e.columns.map(u=>ee(u.name)).join(", ")}
FROM ${ee(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return r("header",{children:[r("h1",{children:e.name}),r("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:u=>location.hash=Te(u.
currentTarget.value),children:H.value?.tables.map(u=>r("option",{children:u.name}))}),r("span",{class:"soft",children:typeof s=="number"?q(s,"row"):e.type==="ta\
ble"?"":`${e.type}, read-only`}),r("span",{class:"grow"}),i&&e.type==="table"&&r(Tn,{}),i&&e.type==="table"&&r("button",{class:"plain",onClick:()=>a(!0),children:"\
Insert row"}),r("button",{class:"plain",onClick:p,children:"Query\u2026"}),r(Ae,{label:`Actions for ${e.name}`,class:"icon",actions:()=>c,children:r(Cn,{})}),o&&
r(Ys,{table:e,close:u=>{a(!1),u&&t()}})]})}function Zs({table:e,filter:t}){let[n,o]=v(null),[a,s]=v(null),[i,l]=v(1),[c,p]=v(""),[u,m]=v(null),[f,d]=v(null),[g,
h]=v(0),b=A(null),_=C("execute")&&vt(e).length>0,T=cn(async x=>{let k=Xe.value?"none":"weak";try{o(await Ks(e,t,x,k)),p("")}catch(F){p(F.message)}},[e,t]);N(()=>{
T(a)},[a,T]),N(()=>{t&&_t(e,t,"1s").then(d)},[e,t]);let O=cn((x=[])=>{let k=x.map(F=>F.row.key.map(be).join(", "));k.length&&X(`Row ${k.join("; ")} was changed \
by another client and was not overwritten.`),T(a),_t(e,"","200ms").then(F=>_e.value={..._e.value,[e.name]:F})},[T,a,e]),L=x=>{let k=x==="older"?n?.rows.at(-1):n?.
rows[0];k&&(l(Math.max(1,x==="older"?i+(n?.rows.length??0):i-Qt)),s({key:k.key,direction:x}))},{rows:B}=n??Dl,E=t?f:_e.value[e.name],K=vt(e),ne={columns:e.columns.
map(x=>x.name),numbered:!1,label:`Rows of ${e.name}`,value:(x,k)=>{let F=B[x];return F?qr(e,F,k):null},mark:(x,k)=>{let F=B[x]&&yt(e,B[x]);return F?k<0?`changed\
 ${F.isDeleted?"removed":""}`:F.changes.has(k)?"edited":"":""},link:(x,k)=>{let F=e.columns[k]?.name??"",Zt=e.foreignKeys.find(Br=>Br.from.length===1&&Br.from[0]===
F);return Zt&&Te(Zt.table,`${Zt.to[0]??"rowid"} = ${He(B[x]?.cells[k]??null)}`)},selected:h,open:(x,k)=>{let F=B[x]?.cells[k];!(!_||e.columns[k]?.generated||F instanceof
Uint8Array&&F.length>Il)&&B[x]&&m({row:x,column:k,text:be(qr(e,B[x],k))})},clear:(x,k)=>_&&B[x]&&Mr(e,B[x],k,null)},Xt=x=>{let k=u&&B[u.row];k&&x!==null&&Mr(e,k,
u.column,Ul(e,u.column,x,k.cells[u.column]??null)),m(null),b.current?.element.focus()},re=B[g],Ee=i+B.length-1;return r("div",{class:"table",children:[r(Fl,{table:e,
filter:t,onInserted:O}),r("form",{class:"where",onSubmit:x=>(x.preventDefault(),location.hash=Te(e.name,new FormData(x.currentTarget).get("filter"))),children:[
r("code",{children:"WHERE"}),r("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name} = \u2026`,
"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),c&&r("p",{class:"error",role:"alert",children:c}),n&&B.length===0&&!c?r("p",{class:"result-body empt\
y",children:t?"No matching rows.":"No rows yet."}):n?r(Rn,{source:n,rows:B.length,version:ye.value,options:ne,grid:x=>b.current=x}):r("p",{class:"result-body em\
pty soft delayed",children:c?"":"Loading\u2026"}),u&&b.current&&r(Bl,{grid:b.current,editing:u,onDone:Xt}),r("div",{class:"foot",children:[r("span",{role:"statu\
s",children:B.length>0&&`${S(i)}\u2013${S(Ee)}${typeof E=="number"?` of ${S(E)}`:""}${K.length?`, sorted by ${K.join(", ")} descending`:""}`}),r("span",{class:"\
grow"}),_&&re&&r("button",{onClick:()=>Vs(e,re),children:[yt(e,re)?.isDeleted?"Keep":"Delete"," row ",re.key.map(be).join(", ").slice(0,40)]}),r("button",{disabled:!n?.
hasNewer,onClick:()=>L("newer"),children:"\u2039 Newer"}),r("button",{disabled:!n?.hasOlder,onClick:()=>L("older"),children:"Older \u203A"})]}),r(Hl,{table:e,onSaved:O})]})}var Kl="200ms";async function jl({tables:e}){for(let t of e){if(H.value?.tables!==e||document.hidden||M.value)return;t.type==="table"&&(_e.value={..._e.value,[t.
name]:await _t(t,"",Kl)})}}function Vl({table:e}){let t=_e.value[e.name];if(t===void 0)return null;if(t!==null)return r("span",{children:S(t)});let n=async()=>{
_e.value={..._e.value,[e.name]:await _t(e)}};return r("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function Wl({tables:e,
selected:t}){let[n,o]=v(""),a=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),s=new Set([...ye.value.values()].map(c=>c.table.name)),i=c=>r("li",{children:[
r("a",{href:Te(c.name),"aria-current":c===t?"true":void 0,class:s.has(c.name)?"edited":"",title:c.name,children:c.name}),r(Vl,{table:c})]}),l=a.filter(c=>c.type===
"view");return r("nav",{class:"list","aria-label":"Tables",children:[r("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:c=>o(c.currentTarget.value),onKeyDown:c=>c.key==="Enter"&&a[0]&&(location.hash=Te(a[0].name))}),r("ul",{children:a.filter(c=>c.type!=="vie\
w").map(i)}),l.length>0&&r("h2",{children:"Views"}),r("ul",{children:l.map(i)})]})}var Gl=`CREATE TABLE pet (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function ea({rest:e}){N(()=>{ae().then(()=>H.value&&jl(H.value))},[]);let[t="",n=""]=e,o=H.value;if(!o)return r("section",{class:"page empty soft delayed",children:kn.
value||"Loading\u2026"});if(o.tables.length===0)return r("section",{class:"page empty",children:["No tables yet. ",C("execute")&&r("button",{class:"link",onClick:()=>bt(
Gl),children:"Create one"})]});let a=o.tables.find(s=>s.name===t)??(t?void 0:o.tables[0]);return r("section",{class:"page data",children:[r(Wl,{tables:o.tables,
selected:a}),a?r(Zs,{table:a,filter:n},`${a.name}/${n}`):r("p",{class:"empty",children:["Table ",t," does not exist."]}),a&&r(Qs,{table:a},a.name)]})}var le=y("");function Dr(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var wt=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function zl(){let e=H.value?.tables??[],t=I.value.filter(n=>n.id!==R.value&&n.api_addr);
return[wt("Cluster","C"),wt("Query","Q"),wt("Data","D"),wt("Statements","S"),wt("Events","E"),wt("Backup","B"),...e.map(({name:n,type:o})=>({name:n,kind:o,go:()=>location.
hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(qe(n))})),...C("snapshot")?[{name:"Check consistency\u2026",kind:"\
action",go:Dn},{name:"Take snapshot\u2026",kind:"action",go:In}]:[],{name:"Toggle theme",kind:"action",go:Dr},{name:"Keyboard shortcuts",kind:"action",keys:"?",
go:()=>le.value="shortcuts"}]}function ta(){return le.value==="palette"?r(Jl,{}):null}function Jl(){let[e,t]=v(""),[n,o]=v(0),a=zl().filter(({name:l})=>l.toLowerCase().
includes(e.toLowerCase())).slice(0,9),s=l=>{le.value="",l?.go()},i=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.key];c&&(l.preventDefault(),o((n+c+a.length)%Math.max(1,
a.length))),l.key==="Enter"&&s(a[n])};return r(Be,{label:"Go to",class:"finder",onClose:()=>le.value="",children:[r("input",{class:"find-field",placeholder:"Sea\
rch pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":a[n]?`found-${n}`:
void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),o(0)},onKeyDown:i}),r("ul",{class:"found",id:"found",role:"listbox","aria-label":"Matches",children:a.
map((l,c)=>r("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>s(l),children:[l.name,r("span",{children:l.kind}),l.keys&&r("kbd",{children:l.
keys})]}))})]})}var Ql=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements, Events, Backup"],["Ctrl K","go to a page, table, node or action"],["/","fo\
cus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty editor","re\
call previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a cell, or show its full value"],["Del","set a cell to NULL"],["Ctrl C","copy a \
cell"],["Esc","close a dialog, or leave the table"]];function na(){return le.value!=="shortcuts"?null:r(Be,{label:"Keyboard shortcuts",onClose:()=>le.value="",children:[
r("h2",{children:"Keyboard shortcuts"}),r("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),r("dl",{class:"keys",children:Ql.map(([e,t])=>r("div",{children:[
r("dt",{children:r("kbd",{children:e})}),r("dd",{children:t})]}))}),r("form",{onSubmit:e=>(e.preventDefault(),le.value=""),children:r("button",{class:"plain",autofocus:!0,
children:"Close"})})]})}var Yl={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},Xl=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function ra(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
le.value=le.value==="palette"?"":"palette";return}if(Xl(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=Yl[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")le.value="shortcuts";else if(t.key==="/"){let o=document.querySelector("main [data-search]");o&&t.preventDefault(),o?.
focus()}e=t.key})}var Ir={cluster:Fs,query:_s,data:ea,statements:ws,events:qo,backup:Ns},oa=y(location.hash.slice(1));addEventListener("hashchange",()=>oa.value=location.hash.slice(
1));function Zl(){let[e="",...t]=oa.value.split("/");return{name:e in Ir?e:"cluster",rest:t.map(decodeURIComponent)}}function ec(){let e=M.value?"unreachable":P.
value&&!J.value?"no leader":"",t=I.value.find(a=>a.id===R.value)?.voter===!1,n=e||(ge.value?"leader":t?"read replica":"follower"),o=()=>[...I.value.filter(a=>a.
id!==R.value&&a.api_addr).map(a=>({name:`Open ${a.id}'s console`,href:qe(a,location.hash)})),{name:`Version ${P.value?.build.version.replace(/^v/,"")}`,href:ue(
"/licenses")},...Pe.value.user?[{name:`Signed in as ${Pe.value.user}`,run:()=>{}}]:[]];return R.value?r(Ae,{label:`This console is served by ${R.value}, ${n}. O\
pen another node's console`,class:`here ${e?"bad":ge.value?"is-leader":""}`,actions:o,children:[r("b",{children:R.value})," ",r("i",{children:n})]}):null}function tc({
name:e}){return r("header",{class:"top",children:[r("a",{class:"brand",href:"#cluster","aria-label":"Quorlite home",children:[r("svg",{viewBox:"0 0 18 18","aria\
-hidden":"true",children:[r("path",{class:"lead",d:"M3 4.5h11"}),r("path",{d:"M6 9h8M1 13.5h13"}),r("path",{d:"M15.5 1v16"})]}),r("span",{children:"Quorlite"})]}),
r("nav",{class:"pages","aria-label":"Pages",children:Object.keys(Ir).map(t=>r("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,children:t.replace(/^./,n=>n.
toUpperCase())}))}),r(ec,{}),r("button",{class:"find",onClick:()=>le.value="palette",children:["Go to\u2026 ",r("kbd",{children:"Ctrl K"})]}),r("button",{class:"\
icon","aria-label":"Toggle theme",onClick:Dr,children:r("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[r("circle",{cx:"8",cy:"8",r:"6.2"}),r("path",{
class:"fill",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function nc({name:e}){let t=Un();return e==="cluster"||t.level!=="critical"?null:r("p",{class:"banner",role:"\
status",children:[r("b",{children:t.title})," ",t.text,t.showOtherConsoles&&r(Lr,{})]})}function rc(){let{name:e,rest:t}=Zl(),n=Ir[e];return r(w,{children:[r("a",
{class:"skip",href:"#main",onClick:o=>(o.preventDefault(),document.querySelector("main")?.focus()),children:"Skip to content"}),r(tc,{name:e}),r(nc,{name:e}),r(
"main",{id:"main",tabIndex:-1,children:r(n,{rest:t})}),r("p",{class:"toast",role:"status",hidden:!qt.value,children:qt.value}),r(jo,{}),r(ta,{}),r(na,{}),r(zo,{})]})}
Re(()=>{let e=Un(),t=e.level?e.title.replace(/\.$/,""):J.value?`${J.value} is the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});ra();Lo();var Ur=document.
createElement("div");Ur.id="app";document.body.append(Ur);Zr(r(rc,{}),Ur);
